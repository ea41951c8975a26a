import { expect, test, vi } from "vitest";
import { type AdmissionHooks, type AdmissionPolicy, AdmissionQueue } from "./admission-queue.ts";

const POLICY = {
  perTurn: 8,
  oldestEvery: 8,
  newestFirstAfterMs: 100,
  maxWaitMs: 1_000,
  maxWaiting: 5_000,
};

/** Each turn takes 10 ms, so the capacity is 800 items per second. */
function aQueue(policy: AdmissionPolicy = POLICY, more: Partial<AdmissionHooks> = {}) {
  let nowMs = 0;
  let count = 0;
  const turns: (() => void)[] = [];
  const started: { id: number; waitedMs: number }[] = [];
  const rejected: number[] = [];
  const queue = new AdmissionQueue(policy, {
    nowMs: () => nowMs,
    nextTurn: (task) => turns.push(task),
    ...more,
  });
  const arrive = (items: number) => {
    for (let i = 0; i < items; i++) {
      const [id, sinceMs] = [count++, nowMs];
      const start = () => started.push({ id, waitedMs: nowMs - sinceMs }) > 0;
      if (queue.tryStart()) start();
      else queue.enqueue({ start, reject: () => rejected.push(id) });
    }
  };
  const run = (turnCount: number, arrivalsPerTurn = 0) => {
    for (let i = 0; i < turnCount; i++) {
      arrive(arrivalsPerTurn);
      nowMs += 10;
      for (const task of turns.splice(0)) task();
    }
  };
  const pause = (ms: number) => {
    nowMs += ms;
  };
  return { queue, turns, started, rejected, arrive, run, pause };
}

test("the admission queue starts work immediately under light load", () => {
  const { run, started } = aQueue();
  run(100, 3);
  expect(started.filter(({ waitedMs }) => waitedMs === 0)).toHaveLength(300);
});

test("the admission queue starts a burst of work in arrival order, spread over several event loop turns", () => {
  const { queue, arrive, run, started, turns } = aQueue();
  arrive(30);
  run(1);
  expect(queue.stats).toEqual({ waiting: 14, oldestWaitMs: 10, rejected: 0 });
  run(2);
  expect(started.map(({ id }) => id)).toEqual([...Array(30).keys()]);
  expect(turns).toEqual([]);
});

test("an overloaded admission queue starts the newest work first, so most started work has barely waited", () => {
  const { queue, run, started, rejected } = aQueue();
  run(1_000, 24);
  expect(started.filter(({ waitedMs }) => waitedMs <= 10).length).toBeGreaterThan(0.85 * 8_000);
  expect(started.length + rejected.length + queue.stats.waiting).toBe(24_000);
  expect(queue.stats.oldestWaitMs).toBeLessThan(POLICY.maxWaitMs);
});

test("queued work is not starved when new work arrives exactly as fast as the queue can start it", () => {
  const { arrive, run, rejected } = aQueue();
  arrive(96);
  run(1_000, 8);
  expect(rejected).toEqual([]);
});

test("a full queue rejects its oldest work", () => {
  const { arrive, rejected } = aQueue({ ...POLICY, maxWaiting: 2 });
  arrive(12);
  expect(rejected).toEqual([8, 9]);
});

test.each([
  { requestsPerTurn: 100, connections: 20 },
  { requestsPerTurn: 50, connections: 10 },
  { requestsPerTurn: 25, connections: 160 },
  { requestsPerTurn: 25, connections: 5, policy: { busyCount: 50 } },
  { requestsPerTurn: 10, connections: 160 },
])(
  "$requestsPerTurn requests per event loop turn leave room for $connections new connections in 20 turns",
  (row) => {
    const requests = aQueue({ ...POLICY, perTurn: 100, ...row.policy });
    const connections = aQueue(POLICY, { yieldsTo: () => requests.queue });
    connections.arrive(500);
    for (let turn = 0; turn < 24; turn++) {
      if (turn === 4) connections.started.length = 0;
      requests.run(1, row.requestsPerTurn);
      connections.run(1);
    }
    expect(connections.started).toHaveLength(row.connections);
  },
);

test.each([
  { isFlooded: true, perTurn: [0, 1, 2, 3, 4, 5, 6, 7, 8, 8] },
  { isFlooded: false, perTurn: [8, 8] },
])("when requests pause, new connections start at $perTurn per turn (flood: $isFlooded)", (row) => {
  let isFlooded = true;
  const requests = aQueue({ ...POLICY, perTurn: 100 });
  const connections = aQueue(POLICY, { yieldsTo: () => (isFlooded ? requests.queue : undefined) });
  connections.arrive(500);
  connections.run(2);
  requests.run(1, 100);
  connections.run(1);
  isFlooded = row.isFlooded;
  const perTurn = row.perTurn.map(() => {
    connections.started.length = 0;
    connections.run(1);
    return connections.started.length;
  });
  expect(perTurn).toEqual(row.perTurn);
});

test("requests from before a flood do not delay its connections", () => {
  let isFlooded = true;
  const requests = aQueue({ ...POLICY, perTurn: 100 });
  const connections = aQueue(POLICY, { yieldsTo: () => (isFlooded ? requests.queue : undefined) });
  connections.arrive(500);
  connections.run(2);
  isFlooded = false;
  requests.run(5, 100);
  connections.run(1);
  isFlooded = true;
  connections.started.length = 0;
  connections.run(4);
  expect(connections.started).toHaveLength(32);
});

test("the admission queue reports an overload for a lasting backlog, but not for a burst", () => {
  const overloaded = vi.fn();
  const { arrive, run } = aQueue(POLICY, { overloaded });
  arrive(300);
  run(100);
  expect(overloaded).not.toHaveBeenCalled();
  run(100, 24);
  expect(overloaded).toHaveBeenCalled();
});

test("the admission queue clears the backlog that a process pause has caused", () => {
  const { arrive, run, pause, started } = aQueue();
  arrive(56);
  run(5, 8);
  pause(200);
  run(100, 8);
  expect(Math.max(...started.slice(-400).map(({ waitedMs }) => waitedMs))).toBeLessThan(100);
});

test("the admission queue does not overflow the stack if each rejection enqueues more work", () => {
  const { queue } = aQueue({ ...POLICY, maxWaiting: 1 });
  let left = 50_000;
  const work = { start: () => true, reject: (): void => void (--left > 0 && queue.enqueue(work)) };
  queue.enqueue(work);
  queue.enqueue(work);
  expect(queue.stats).toMatchObject({ waiting: 1, rejected: 50_000 });
});

test("the admission queue sheds work during a lasting overload, but not after a burst or a pause", () => {
  const { queue, arrive, run, pause, rejected } = aQueue({
    ...POLICY,
    maxWaitMs: 60_000,
    shedsEarly: true,
  });
  arrive(400);
  run(2, 8);
  pause(5_000);
  run(20, 8);
  expect(rejected).toEqual([]);
  run(100, 24);
  arrive(24);
  expect(queue.stats.waiting).toBe(POLICY.perTurn);
  // Shedding ends when the queue has been empty for a quarter of a second.
  run(30);
  rejected.length = 0;
  arrive(2_000);
  run(250);
  expect([rejected, queue.stats.waiting]).toEqual([[], 0]);
});

test("the admission queue starts less work per turn while event loop turns are slow", () => {
  const { arrive, run, pause, started } = aQueue({
    ...POLICY,
    perTurn: 64,
    maxTurnMs: 100,
    maxWaitMs: 60_000,
  });
  const quotaAfterTurnsOf = (ms: number) => {
    for (let i = 0; i < 10; i++) {
      started.length = 0;
      pause(ms);
      run(1);
    }
    return started.length;
  };
  arrive(2_000);
  expect(quotaAfterTurnsOf(500)).toBe(17);
  expect(quotaAfterTurnsOf(0)).toBe(64);
});
