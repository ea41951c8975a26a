import { setImmediate as endOfTurn } from "node:timers/promises";
import { expect, test, vi } from "vitest";
import { TlsRecordBatcher } from "./record-gatherer.ts";

const FULL = 16 * 1024;

function aGatherer(goesOn = true) {
  const pieces: string[] = [];
  const pause = vi.fn();
  const received = (bytes: Buffer) => pieces.push(bytes.toString()) > 0 && goesOn;
  const gatherer = new TlsRecordBatcher(received, pause);
  return {
    pieces,
    pause,
    add: (letter: string, size = FULL) => gatherer.add(Buffer.alloc(size, letter)),
  };
}

test("full TLS records are buffered until a short record follows", () => {
  const { pieces, add } = aGatherer();
  add("a");
  add("b");
  expect(pieces).toEqual([]);
  add("c", 1);
  expect(pieces).toEqual([`${"a".repeat(FULL)}${"b".repeat(FULL)}c`]);
});

test("buffered TLS records reach the right connection within one event loop turn", async () => {
  const [one, other] = [aGatherer(false), aGatherer()];
  one.add("a");
  for (let i = 0; i < 9; i++) other.add("b");
  await endOfTurn();
  expect(one.pieces).toEqual(["a".repeat(FULL)]);
  expect(other.pieces.join("")).toBe("b".repeat(9 * FULL));
  expect([one.pause.mock.calls.length, other.pause.mock.calls.length]).toEqual([1, 0]);
});
