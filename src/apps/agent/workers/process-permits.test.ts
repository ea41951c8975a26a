import { expect, test } from "vitest";
import { seededRandom } from "../../../../test/support/determinism/seeded-random.ts";
import { PermitLedger, type PermitNoticeSender } from "./core/permit-ledger.ts";
import { ProcessPermits } from "./process-permits.ts";

/**
 * Simulates a process with a pool that keeps idle connections. Messages to and from the ledger are delayed but stay in
 * order.
 */
function aProcess(ledger: PermitLedger, limit: number) {
  const [up, down]: [(() => void)[], (() => void)[]] = [[], []];
  const notify: PermitNoticeSender = (notice) => down.push(() => permits.received(notice));
  const permits = new ProcessPermits((request) => up.push(() => ledger.received(notify, request)));
  const [busy, idle]: [(() => void)[], (() => void)[]] = [[], []];
  const pool = {
    up,
    down,
    busy,
    idle,
    notify,
    waiting: 0,
    permitted() {
      for (; pool.waiting > 0; pool.waiting--) {
        const release = idle.pop() ?? permits.take("db", limit, pool);
        if (release === undefined) return;
        busy.push(release);
      }
    },
    reclaim() {
      if (permits.mustYield("db", false)) for (const release of idle.splice(0)) release();
    },
    request(count = 1) {
      pool.waiting += count;
      pool.permitted();
    },
    finish() {
      const release = busy.shift();
      if (release === undefined) return;
      if (permits.mustYield("db", pool.waiting > 0)) release();
      else idle.push(release);
      pool.permitted();
    },
  };
  return pool;
}

function deliverAll(processes: readonly ReturnType<typeof aProcess>[]): void {
  while (processes.some(({ up, down }) => up.length + down.length > 0))
    for (const { up, down } of processes) for (const queue of [up, down]) queue.shift()?.();
}

test("when a process that holds all connection permits exits, a waiting process gets permits", () => {
  const ledger = new PermitLedger();
  const [first, second] = [aProcess(ledger, 8), aProcess(ledger, 8)];
  first.request(10);
  deliverAll([first]);
  second.request(3);
  deliverAll([first, second]);
  expect([first.busy.length, second.busy.length]).toEqual([8, 0]);
  ledger.ended(first.notify);
  deliverAll([second]);
  expect(second.busy).toHaveLength(3);
});

test.each(Array.from({ length: 30 }, (_, seed) => seed + 1))(
  "processes never exceed the connection limit, and every request gets a connection (seed %d)",
  (seed) => {
    const random = seededRandom(seed);
    const [ledger, limit] = [new PermitLedger(), 1 + (seed % 6)];
    const processes = Array.from({ length: 4 }, () => aProcess(ledger, limit));
    let most = 0;
    for (let step = 0; step < 2_000; step++) {
      const one = processes[Math.floor(random() * 4)];
      const actions = [one?.request, one?.finish, one?.finish, undefined];
      actions[Math.floor(random() * 4)]?.();
      (random() < 0.5 ? one?.up : one?.down)?.shift()?.();
      const open = processes.reduce((sum, { busy, idle }) => sum + busy.length + idle.length, 0);
      most = Math.max(most, open);
    }
    for (
      deliverAll(processes);
      processes.some(({ busy }) => busy.length > 0);
      deliverAll(processes)
    )
      for (const { finish } of processes) finish();
    expect([most, processes.map(({ waiting }) => waiting)]).toEqual([limit, [0, 0, 0, 0]]);
  },
);
