import { join } from "node:path";
import { describe, expect, onTestFinished, test } from "vitest";
import { KEEP_HISTORY_MS } from "../../../src/apps/control-plane/resources/core/clearable.ts";
import type { Revision } from "../../../src/apps/control-plane/resources/core/revision.ts";
import { NatsBucket } from "../../../src/apps/control-plane/resources/io/nats-bucket.ts";
import type { NatsStore } from "../../../src/apps/control-plane/resources/io/nats-store.ts";
import { openNatsStream } from "../../../src/apps/control-plane/resources/io/nats-stream.ts";
import { HistoryJanitor } from "../../../src/apps/control-plane/resources/janitor.ts";
import { LeaderLease } from "../../../src/replication/leader/leader-lease.ts";
import { type ServiceKey, serviceKey } from "../../../src/shared/core/names.ts";
import { createNatsLeaseStore } from "../../../src/shared/nats/lease-cell.ts";
import { dialNats } from "../../../src/shared/nats/nats-dial.ts";
import { parseNatsServers } from "../../../src/shared/nats/nats-settings.ts";
import type { Clock } from "../../../src/shared/timing/clock.ts";
import { systemClock } from "../../../src/shared/timing/system-clock.ts";
import { quietLog } from "../../support/control-plane/control-plane.ts";
import {
  balancingPolicyIn,
  policyChange,
  policyKeyOf,
  policyRevisionsIn,
} from "../../support/control-plane/policy-changes.ts";
import { openWritableNatsStore } from "../../support/control-plane/resource-stores.ts";
import { scratchFolder } from "../../support/harness/scratch-folder.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { INBOX_PREFIX, startNatsServer } from "../../support/replication/nats-bus.ts";
import { findNatsServer, type NatsServerProcess } from "../../support/replication/nats-server.ts";

const TTL_MS = 600;
const INTERVAL_MS = 50;

const orders = serviceKey("default", "orders");
const carts = serviceKey("default", "carts");
const copy = (): string => join(scratchFolder(), "policies-last-good");

/** A clock whose wall time is ahead by the history retention period. Can be frozen to simulate a stopped process. */
class ReplicaClock implements Clock {
  #frozenAtMs: number | undefined;
  #frozenMs = 0;
  #due: (() => void)[] = [];

  nowMs(): number {
    return (this.#frozenAtMs ?? systemClock.nowMs()) - this.#frozenMs;
  }

  wallMs(): number {
    return systemClock.wallMs() + KEEP_HISTORY_MS;
  }

  after(delayMs: number, task: () => void): () => void {
    return systemClock.after(delayMs, () => {
      if (this.#frozenAtMs === undefined) task();
      else this.#due.push(task);
    });
  }

  freeze(): void {
    this.#frozenAtMs = systemClock.nowMs();
  }

  /** Resumes as after SIGCONT. Simulates the worst case, in which due timers run without noticing the pause. */
  wake(): void {
    const due = this.#due;
    this.#due = [];
    this.#frozenMs += systemClock.nowMs() - (this.#frozenAtMs ?? systemClock.nowMs());
    this.#frozenAtMs = undefined;
    for (const task of due) task();
  }
}

/** The parts of a replica that clear deleted policies: its store, leader lease and janitor. */
class Replica {
  readonly clock = new ReplicaClock();
  readonly store: NatsStore;
  readonly lease: LeaderLease;
  /** The janitor's clear operations that are paused before their write, because `isHeld` is set. */
  readonly held: { over: Revision; term: number; goOn: () => void }[] = [];
  isHeld = false;

  private constructor(replicaId: string, server: NatsServerProcess, store: NatsStore) {
    this.store = store;
    const deps = { clock: this.clock, log: quietLog };
    const cell = createNatsLeaseStore({
      servers: [server.url],
      name: "test",
      inboxPrefix: INBOX_PREFIX,
      clock: systemClock,
      random: Math.random,
      bucket: "weir-leader-test",
      job: "policies",
      replicas: 1,
    });
    this.lease = new LeaderLease({ ...deps, replicaId, cell, ttlMs: TTL_MS });
    const janitor = new HistoryJanitor({
      ...deps,
      leadership: this.lease,
      intervalMs: INTERVAL_MS,
      store: {
        get history() {
          return store.history;
        },
        shared: {
          clear: async (over, term) => {
            if (this.isHeld)
              await new Promise<void>((goOn) => this.held.push({ over, term, goOn }));
            return store.clear(over, term);
          },
        },
      },
    });
    onTestFinished(async () => {
      janitor.stop();
      for (const { goOn } of this.held) goOn();
      await this.lease.close();
    });
  }

  static async start(replicaId: string, server: NatsServerProcess): Promise<Replica> {
    return new Replica(replicaId, server, await openWritableNatsStore({ server, path: copy() }));
  }
}

const write = (store: NatsStore, key: ServiceKey, balancing?: string) =>
  store.write(policyChange(key, balancing));

async function removed(store: NatsStore, key: ServiceKey): Promise<void> {
  await write(store, key, "random");
  await write(store, key);
}

const historyOf = async (store: NatsStore, key: ServiceKey): Promise<(string | undefined)[]> =>
  policyRevisionsIn(store, key).map(({ policy }) => policy?.balancing);

const isCleared = async (store: NatsStore, key: ServiceKey): Promise<boolean> =>
  policyRevisionsIn(store, key).length === 0;

/** Opens the policy bucket directly, bypassing the replicas. */
async function bucketAt(server: NatsServerProcess): Promise<NatsBucket> {
  const options = {
    servers: [server.url],
    name: "test",
    inboxPrefix: INBOX_PREFIX,
    clock: systemClock,
    random: Math.random,
  };
  const [url] = parseNatsServers(options);
  if (url === undefined) throw new Error("no server");
  const connection = await dialNats(url, options);
  onTestFinished(() => connection.close());
  const named = { ...options, bucket: "weir-policies-test", replicas: 1 };
  return new NatsBucket(await openNatsStream(connection, named), named);
}

/** Returns all revisions in the stream, oldest first. */
async function storedIn(bucket: NatsBucket): Promise<Revision[]> {
  const { lastRevision } = await bucket.state();
  const all: Revision[] = [];
  let told = 0;
  const stop = await bucket.follow(({ revision, content }) => {
    told = revision;
    if (content !== undefined) all.push(content);
  });
  await waitUntil("everything is told", () => told >= lastRevision);
  stop();
  return all;
}

describe.skipIf(findNatsServer() === undefined)("deleted policies", () => {
  test("the leader erases a deleted policy's history on all replicas", async () => {
    const server = await startNatsServer({ hasJetStream: true });
    const store = await openWritableNatsStore({ server, path: copy() });
    await removed(store, orders);
    await write(store, carts, "peak_ewma");
    const replicas = [await Replica.start("a", server), await Replica.start("b", server)];
    for (const one of [store, ...replicas.map((replica) => replica.store)]) {
      await waitUntil("it is cleared", () => isCleared(one, orders));
      expect(await historyOf(one, carts)).toEqual(["peak_ewma"]);
      expect(one.state.problem).toBe("");
    }
    const newcomer = await openWritableNatsStore({ server, path: copy() });
    expect(await historyOf(newcomer, orders)).toEqual([]);
    expect(await historyOf(newcomer, carts)).toEqual(["peak_ewma"]);
    const stored = await storedIn(await bucketAt(server));
    expect(stored.map(({ key, spec }) => `${key} ${spec}`)).toEqual([
      'Policy/default/carts {"balancing":"peak_ewma"}',
      "Policy/default/orders undefined",
    ]);
    expect(stored[1]?.clearedInTerm).toBeGreaterThan(0);
  });

  test("a deleted policy's history is also erased on a replica that was offline at the time", async () => {
    const server = await startNatsServer({ hasJetStream: true });
    const path = copy();
    const away = await openWritableNatsStore({ server, path });
    await write(away, orders, "random");
    await away.close();
    const replica = await Replica.start("a", server);
    await write(replica.store, orders);
    await waitUntil("it is cleared", () => isCleared(replica.store, orders));
    const back = await openWritableNatsStore({ server, path });
    expect(balancingPolicyIn(back, orders)).toBeUndefined();
    expect(await historyOf(back, orders)).toEqual([]);
    await write(back, orders, "peak_ewma");
    await waitUntil("it is told", () => balancingPolicyIn(replica.store, orders) !== undefined);
    expect(await historyOf(replica.store, orders)).toEqual(["peak_ewma"]);
  });

  test("a paused leader that was about to erase a policy's history deletes no newer data when it resumes", async () => {
    const server = await startNatsServer({ hasJetStream: true });
    const a = await Replica.start("a", server);
    await waitUntil("a leads", () => a.lease.term());
    a.isHeld = true;
    await removed(a.store, orders);
    const [stuck] = await waitUntil("a decided", () => (a.held.length > 0 ? a.held : undefined));
    if (stuck === undefined) throw new Error("nothing is held");
    a.clock.freeze();
    const b = await Replica.start("b", server);
    const later = await waitUntil("b leads", () => b.lease.term());
    expect(later).toBeGreaterThan(stuck.term);
    await waitUntil("b cleared it", () => isCleared(b.store, orders));
    await write(b.store, orders, "peak_ewma");
    a.isHeld = false;
    a.clock.wake();
    stuck.goOn();
    // Simulates a write that was already in flight at the freeze, which the former leader cannot stop.
    const bucket = await bucketAt(server);
    const late = { ...stuck.over, changeId: "", clearedInTerm: stuck.term };
    expect(await bucket.put(late, stuck.over.revision, true)).toBeUndefined();
    await waitUntil("a knows that it leads no more", () => a.lease.leader === "b");
    expect(a.lease.term()).toBeUndefined();
    for (const { store } of [a, b]) expect(await historyOf(store, orders)).toEqual(["peak_ewma"]);
  });

  test("replicas erase a deleted policy's history only on the current leader's request", async () => {
    const server = await startNatsServer({ hasJetStream: true });
    const a = await openWritableNatsStore({ server, path: copy() });
    const b = await openWritableNatsStore({ server, path: copy() });
    await removed(a, orders);
    await removed(a, carts);
    const bucket = await bucketAt(server);
    const [overOrders, overCarts] = [
      (await bucket.head(policyKeyOf(orders))).newest,
      (await bucket.head(policyKeyOf(carts))).newest,
    ];
    if (overOrders === undefined || overCarts === undefined) throw new Error("nothing was removed");
    expect(await b.clear(overCarts, 9)).toBe(true);
    await waitUntil("a heard of term 9", () => isCleared(a, carts));
    expect(await a.clear(overOrders, 5)).toBe(false);
    expect((await bucket.head(policyKeyOf(orders))).newest?.revision).toBe(overOrders.revision);
    const late = { ...overOrders, changeId: "", clearedInTerm: 5 };
    const stored = await bucket.put(late, overOrders.revision, true);
    await write(a, carts, "random");
    await waitUntil("b heard of all", () => balancingPolicyIn(b, carts) !== undefined);
    for (const store of [a, b]) {
      expect(await historyOf(store, orders)).toEqual([undefined, undefined, "random"]);
      expect(store.state.problem).toBe("");
    }
    const found = a.history.newest(policyKeyOf(orders));
    expect(found).toMatchObject({ revision: stored?.revision });
    if (found !== undefined) expect(await b.clear(found, 9)).toBe(true);
    await waitUntil("a cleared it too", () => isCleared(a, orders));
  });
});
