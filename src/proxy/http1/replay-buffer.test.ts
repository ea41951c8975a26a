import { expect, test } from "vitest";
import { ReplayBuffer } from "./replay-buffer.ts";

test.each([[[5]], [[1, 1, 40_000]], [[65_536]], [[40_000, 20_000, 100_000, 3]]])(
  "ReplayBuffer copies a body that is added in pieces of %j bytes, and does not mix it with other bodies",
  (sizes) => {
    const bodies = [new ReplayBuffer(), new ReplayBuffer(), new ReplayBuffer()];
    for (const round of [0, 100]) {
      const piece = (body: number, i: number) => Buffer.alloc(sizes[i] ?? 0, round + 10 * body + i);
      for (const i of sizes.keys()) {
        for (const [number, body] of bodies.entries()) {
          const lent = piece(number, i);
          body.add(lent);
          lent.fill(255);
        }
      }
      for (const [number, body] of bodies.entries()) {
        expect(body.bytes.equals(Buffer.concat(sizes.map((_, i) => piece(number, i))))).toBe(true);
        body.clear();
        body.clear();
      }
    }
  },
);
