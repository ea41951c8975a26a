import { randomBytes } from "node:crypto";
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { FakeClock } from "../../../test/support/determinism/fake-clock.ts";
import { PROPERTY_SEED } from "../../../test/support/harness/property-seed.ts";
import { BodyBuffer } from "./body-buffer.ts";
import { BodySpool } from "./body-spool.ts";

test("a client that falls below the minimum rate is refused, and its room is freed", () => {
  const clock = new FakeClock();
  const usage = { bodies: 0, memoryBytes: 0, diskBytes: 0 };
  const spool = new BodySpool({ memory: 1e6, disk: 0 }, usage, () =>
    Promise.reject(new Error("unused")),
  );
  const ends: unknown[] = [];
  const options = {
    clock,
    spool,

    received: (end: unknown) => ends.push(end),
    diskFailed() {},
  };
  const buffer = new BodyBuffer({} as never, options);
  for (const bytes of [40_000, 40_000, 100]) {
    expect(ends).toEqual([]);
    buffer.add(Buffer.alloc(bytes));
    clock.advance(60_000);
  }
  expect([ends, usage]).toEqual([["too-slow"], { bodies: 0, memoryBytes: 0, diskBytes: 0 }]);
});

test("a client goes on only when the disk has taken all that it has sent", async () => {
  const events: string[] = [];
  const file = { appendFile: async () => void events.push("written") };
  const usage = { bodies: 0, memoryBytes: 0, diskBytes: 0 };
  const spool = new BodySpool({ memory: 1_024, disk: 1e6 }, usage, async () => file as never);
  const buffer = new BodyBuffer({ resumeClient: () => events.push("resumed") } as never, {
    clock: new FakeClock(),
    spool,
    received() {},
    diskFailed() {},
  });
  for (let i = 0; i < 3; i++) buffer.add(Buffer.alloc(2_000));
  await new Promise(setImmediate);
  expect(events).toEqual(["written", "written", "written", "resumed"]);
});

test.each([
  { bytesPerStep: [9_000, 10, 0], seconds: 15 },
  { bytesPerStep: Array(12).fill(9_000), seconds: 60 },
])(
  "a body that stalls or goes on too long is streamed after $seconds s",
  async ({ bytesPerStep }) => {
    const clock = new FakeClock();
    const usage = { bodies: 0, memoryBytes: 0, diskBytes: 0 };
    const spool = new BodySpool({ memory: 1e6, disk: 0 }, usage, async () => aDisk(0) as never);
    const lengths: unknown[] = [];
    const beginSending = (length: unknown) => lengths.push(length);
    const buffer = new BodyBuffer({ beginSending, forward: () => false } as never, {
      clock,
      spool,
      patience: { bytes: 1e6, stallMs: 5_000, totalMs: 60_000 },
      received() {},
      diskFailed() {},
    });
    for (const bytes of bytesPerStep) {
      expect(lengths).toEqual([]);
      buffer.add(Buffer.alloc(bytes));
      clock.advance(5_000);
      await new Promise(setImmediate);
    }
    expect(lengths).toEqual([undefined]);
  },
);

/** A disk that refuses every write from the `failsAt`-th on. */
function aDisk(failsAt: number) {
  let content = Buffer.alloc(0);
  let writes = 0;
  return {
    async appendFile(bytes: Buffer) {
      await new Promise(setImmediate);
      if (writes++ >= failsAt) throw new Error("ENOSPC");
      content = Buffer.concat([content, bytes]);
    },
    read: async (into: Buffer, _at: number, length: number, from: number) => ({
      bytesRead: content.copy(into, 0, from, from + length),
    }),
    close: async () => undefined,
  };
}

test("a body that may be streamed arrives whole, whenever time, room or the disk runs out", async () => {
  const steps = fc.array(
    fc.oneof(fc.nat(3_000), fc.constantFrom("turn", "resume", "second", "accepts", "blocks")),
    { maxLength: 40 },
  );
  const room = fc.record({ bytes: fc.nat(20_000), disk: fc.nat(20_000), failsAt: fc.nat(6) });
  const property = fc.asyncProperty(steps, room, async (script, { bytes, disk, failsAt }) => {
    const clock = new FakeClock();
    const usage = { bodies: 0, memoryBytes: 0, diskBytes: 0 };
    const spool = new BodySpool(
      { memory: 1_024, disk },
      usage,
      async () => aDisk(failsAt) as never,
    );
    const [sent, arrived, events]: [Buffer[], Buffer[], unknown[]] = [[], [], []];
    let isAccepted = true;
    const exchange = {
      resumeClient() {},
      bodyLost: () => void events.push("lost"),
      beginSending: (length: number | undefined) => void events.push(length ?? "streams"),
      forward(piece: Buffer, isLast: boolean) {
        arrived.push(Buffer.from(piece));
        if (isLast) events.push("end");
        return isAccepted;
      },
    };
    const buffer = new BodyBuffer(exchange, {
      clock,
      spool,
      patience: { bytes, stallMs: 1_000, totalMs: 1_000 },
      received: (reception) => events.push(reception),
      diskFailed() {},
    });
    const actions = {
      turn: () => new Promise(setImmediate),
      resume: () => buffer.resume(),
      second: () => clock.advance(1_000),
      accepts: () => (isAccepted = true),
      blocks: () => (isAccepted = false),
    };
    for (const step of script) {
      if (typeof step === "string") await actions[step]();
      else buffer.add(sent[sent.push(randomBytes(step)) - 1] as Buffer);
    }
    buffer.end();
    for (let turn = 0; turn < 200 && !events.includes("end"); turn++) {
      buffer.resume();
      await actions.turn();
    }
    buffer.close();
    await actions.turn();
    const whole = Buffer.concat(sent);
    expect(Buffer.concat(arrived).equals(whole)).toBe(true);
    expect(events).toEqual([expect.toBeOneOf([whole.length, "streams"]), "sending", "end"]);
    expect(usage).toEqual({ bodies: 0, memoryBytes: 0, diskBytes: 0 });
  });
  await fc.assert(property, { seed: PROPERTY_SEED, numRuns: 300 });
});
