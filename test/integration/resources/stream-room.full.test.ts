import { join } from "node:path";
import { connect } from "nats";
import { describe, expect, onTestFinished, test } from "vitest";
import type {
  NatsStore,
  NatsStoreOptions,
} from "../../../src/apps/control-plane/resources/io/nats-store.ts";
import { revisionToJson } from "../../../src/apps/control-plane/resources/io/stored-json.ts";
import { serviceKey } from "../../../src/shared/core/names.ts";
import { resourceKey } from "../../../src/shared/core/resource.ts";
import { ensureBucket } from "../../../src/shared/nats/kv-bucket.ts";
import { systemClock } from "../../../src/shared/timing/system-clock.ts";
import { policyChange } from "../../support/control-plane/policy-changes.ts";
import { createNatsStore } from "../../support/control-plane/resource-stores.ts";
import { scratchFolder } from "../../support/harness/scratch-folder.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { startNatsServer } from "../../support/replication/nats-bus.ts";
import { findNatsServer } from "../../support/replication/nats-server.ts";

const BUCKET = "weir-policies-test";
const SPEC_BYTES = 10_000;
const SMALL = 30 * SPEC_BYTES;

const keyOf = (n: number) => resourceKey("Route", serviceKey("default", `shop-${n}`));
const change = (n: number, release?: number) => ({
  ...policyChange(serviceKey("default", "any")),
  key: keyOf(n),
  spec: release === undefined ? undefined : JSON.stringify({ a: `${release}`.padEnd(SPEC_BYTES) }),
});

const LIMITS = {
  "a server": () => `jetstream { store_dir: "${scratchFolder()}", max_file_store: ${SMALL} }`,
  "an account": () =>
    `jetstream { store_dir: "${scratchFolder()}" }
     accounts { A { jetstream { max_file: ${SMALL} }, users: [{ user: a, password: b }] } }
     no_auth_user: a`,
};

async function stage(config?: string) {
  const server = await startNatsServer(config === undefined ? { hasJetStream: true } : { config });
  const connection = await connect({ servers: server.url });
  onTestFinished(() => connection.close());
  const manager = await connection.jetstreamManager();
  const replica = async (
    more: Partial<NatsStoreOptions> = {},
    path = join(scratchFolder(), "copy"),
  ): Promise<NatsStore> => {
    const store = createNatsStore({ server, path }, more);
    await waitUntil("it has read", () => store.state.copies);
    await waitUntil("it is connected", () => store.state.problemKind !== "disconnected");
    return store;
  };
  /** Creates the stream as earlier releases did, without a byte limit, and writes until NATS rejects a write. */
  const fillAsBefore = async (): Promise<void> => {
    await ensureBucket(manager, { bucket: BUCKET, replicas: 1, history: 20, maxBytes: 0 });
    for (let i = 0; ; i++) {
      const value = revisionToJson({ ...change(i % 4, i), changedAtMs: 1 });
      const subject = `$KV.${BUCKET}.default.shop-${i % 4}.Route`;
      if (
        !(await connection
          .jetstream()
          .publish(subject, value)
          .catch(() => undefined))
      )
        return;
    }
  };
  return { replica, fillAsBefore, info: () => manager.streams.info(`KV_${BUCKET}`) };
}

async function release(store: NatsStore, count: number): Promise<void> {
  for (let release = 1; release <= count; release++)
    await Promise.all([0, 1, 2, 3].map((n) => store.write(change(n, release))));
}

describe.skipIf(findNatsServer() === undefined)("old revisions in JetStream", () => {
  test("a replica that was offline accepts a stream from which old revisions were trimmed", async () => {
    const { replica, info } = await stage();
    const path = join(scratchFolder(), "copy");
    const away = await replica({}, path);
    await away.write(change(9, 0));
    await away.write(change(0, 0));
    await away.close();
    const store = await replica({ historyBytes: 10 * SPEC_BYTES });
    await release(store, 8);
    expect((await info()).state.bytes).toBeLessThan(17 * SPEC_BYTES);
    expect(store.history.of(keyOf(1))).toHaveLength(8);
    const back = await replica({}, path);
    expect(back.state.problem).toBe("");
    expect(back.history.digest()).toBe(store.history.digest());
  });

  test("the full revision history is kept again once it fits the budget", async () => {
    const { replica, info } = await stage();
    const clock = { ...systemClock, nowMs: () => 1e6 * systemClock.nowMs() };
    const first = await replica({ historyBytes: SPEC_BYTES });
    await release(first, 3);
    expect((await info()).config.max_msgs_per_subject).toBe(1);
    await first.close();
    await replica({ verifyIntervalMs: 10, clock: { ...clock, after: systemClock.after } });
    const isWhole = async () => (await info()).config.max_msgs_per_subject === 20;
    await waitUntil("20 are kept", isWhole);
  });

  describe.each(["a server", "an account"] as const)("when %s has little storage", (limited) => {
    test("old revisions are dropped to make room for new writes", async () => {
      const store = await (await stage(LIMITS[limited]())).replica();
      await store.write(change(9, 0));
      await release(store, 12);
      expect(store.history.list()).toHaveLength(5);
    });

    test("old revisions are dropped to make room for a deletion when an earlier release has filled the storage", async () => {
      const { replica, fillAsBefore } = await stage(LIMITS[limited]());
      await fillAsBefore();
      const store = await replica();
      await store.write(change(0));
      await release(store, 8);
      expect((await replica()).history.digest()).toBe(store.history.digest());
    });

    test("a deletion succeeds even when current resources alone fill the storage", async () => {
      const store = await (await stage(LIMITS[limited]())).replica();
      let count = 0;
      while (await store.write(change(count, 0)).catch(() => undefined)) count++;
      expect(store.state.problemKind).toBe("storage-full");
      for (const n of [3, 4, 5]) await store.write(change(n));
      await store.write(change(count, 0));
    });
  });

  test("a write that exceeds the account's limit evicts only old revisions, never current resources", async () => {
    const { replica } = await stage(LIMITS["an account"]());
    const store = await replica({ historyBytes: 0 });
    for (let n = 0; n < 60; n++) await store.write({ ...change(n % 30), spec: `{"a":${n}}` });
    for (let n = 0; await store.write(change(n, 0)).catch(() => undefined);) n++;
    expect((await replica()).history.digest()).toBe(store.history.digest());
  });

  test("old revisions are dropped to make room for the leader lease, even without a policy write", async () => {
    const { replica, fillAsBefore, info } = await stage(LIMITS["a server"]());
    await fillAsBefore();
    const leaseTrouble = () => ({ kind: "storage-full", message: "" }) as const;
    await replica({ verifyIntervalMs: 10, leaseTrouble });
    await waitUntil("there is room", async () => (await info()).state.bytes < SMALL / 2);
  });

  test("the stream stays below the server's storage limit, above which a cluster cannot elect a leader", async () => {
    const limit = `jetstream { store_dir: "${scratchFolder()}", max_file_store: 2MB }`;
    const { replica, info } = await stage(limit);
    const store = await replica();
    const spec = JSON.stringify({ a: "".padEnd(8 * SPEC_BYTES) });
    const write = (n: number) => store.write({ ...change(n), spec }).catch(() => undefined);
    for (let i = 0; i < 30 || (await write(i)); i++) {
      await write(i % 2);
      expect((await info()).state.bytes).toBeLessThan(0.9 * 2 ** 21);
    }
    expect(store.history.usage.bytes).toBeGreaterThan(0.7 * 2 ** 21);
    expect((await info()).config.max_bytes).toBe(-1);
  });

  test("old revisions are trimmed without NATS permissions for purging or deleting messages", async () => {
    const deny = '["$JS.API.STREAM.PURGE.*", "$JS.API.STREAM.MSG.DELETE.*"]';
    const { replica, info } = await stage(
      `jetstream { store_dir: "${scratchFolder()}" }
       authorization { users: [{ user: a, password: b, permissions: { publish: { deny: ${deny} } } }] }
       no_auth_user: a`,
    );
    const store = await replica({ historyBytes: 10 * SPEC_BYTES });
    await release(store, 8);
    expect((await info()).state.bytes).toBeLessThan(17 * SPEC_BYTES);
    expect(store.state.problem).toBe("");
  });
});
