import { expect, test } from "vitest";
import { FakeClock } from "../../../test/support/determinism/fake-clock.ts";
import { AcceptQueueLimiter } from "./backlog-limit.ts";

function aPort() {
  const clock = new FakeClock();
  const turns: (() => void)[] = [];
  const lengths: number[] = [];
  const loop = {
    nowMs: () => clock.nowMs(),
    after: clock.after.bind(clock),
    nextTurn: (task: () => void) => turns.push(task),
  };
  const limit = new AcceptQueueLimiter(loop, 8, (length) => lengths.push(length));
  const run = (turnCount: number, acceptedPerTurn: number, turnMs = 10) => {
    for (let i = 0; i < turnCount; i++) {
      for (let n = 0; n < acceptedPerTurn; n++) limit.accepted();
      clock.advance(turnMs);
      for (const task of turns.splice(0)) task();
    }
  };
  return { run, lengths, turns };
}

test("the accept queue is shortened during a connection flood, and restored afterwards", () => {
  const { run, lengths, turns } = aPort();
  run(50, 8);
  run(25, 8, 20);
  for (let i = 0; i < 20; i++) {
    run(1, 0);
    run(20, 8);
  }
  expect(new Set(lengths.splice(0))).toEqual(new Set([320, 160, 80]));
  run(200, 0);
  expect(lengths).toEqual([Number.POSITIVE_INFINITY]);
  expect(turns).toEqual([]);
});

test("a shortened accept queue has twice its length for a fifth of each cycle", () => {
  const { run, lengths } = aPort();
  run(49, 8);
  const byTurn = Array.from({ length: 40 }, () => {
    run(1, 8);
    return lengths.at(-1);
  });
  const cycle = [...Array(4).fill(320), ...Array(16).fill(160)];
  expect(byTurn).toEqual([...cycle, ...cycle]);
  expect(lengths).toHaveLength(4);
});

test("the limit on connections waiting to be accepted is not lowered by steady load, a short burst or a process pause", () => {
  const { run, lengths } = aPort();
  for (let i = 0; i < 5; i++) {
    run(49, 8);
    run(1, 0);
  }
  run(500, 4);
  run(2, 8, 5_000);
  run(1, 0);
  expect(lengths).toEqual([]);
});
