import { expect, onTestFinished, test } from "vitest";
import { waitUntil } from "../../../test/support/harness/wait-until.ts";
import type { AttemptTarget } from "../../shared/core/attempt-target.ts";
import { type ConnectionPool, PoolsByProcess } from "./pools-by-process.ts";

class CountingPool implements ConnectionPool {
  readonly target: AttemptTarget;
  readonly connections = [];
  isUnused = false;
  isRetired = false;
  sweeps = 0;

  constructor(target: AttemptTarget) {
    this.target = target;
  }

  sweep(): void {
    this.sweeps++;
  }

  retire(): void {
    this.isRetired = true;
  }

  destroy(): void {}
}

function target(port: number, value = "127.0.0.1"): AttemptTarget {
  return { address: { kind: "ip", value }, port, protocol: "http2", key: "a" };
}

function newPools(): PoolsByProcess<CountingPool> {
  const pools = new PoolsByProcess((place) => new CountingPool(place));
  onTestFinished(() => pools.destroy());
  return pools;
}

test("each port of an endpoint has its own connection pool, which is replaced when the address changes", () => {
  const pools = newPools();
  const first = pools.poolFor(target(1));
  expect(pools.poolFor(target(2))).not.toBe(first);
  expect(pools.poolFor(target(1))).toBe(first);
  expect(first.isRetired).toBe(false);
  expect(pools.poolFor(target(1, "127.0.0.2"))).not.toBe(first);
  expect(first.isRetired).toBe(true);
});

test("the connection pool of a removed endpoint is still checked periodically until its last request ends", async () => {
  const pools = newPools();
  const pool = pools.poolFor(target(1));
  pools.retire("a");
  expect(pool.isRetired).toBe(true);
  await waitUntil("it is swept", () => pool.sweeps > 0);
});
