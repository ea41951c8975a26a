import { join } from "node:path";
import { connect, NatsError } from "nats";
import { describe, expect, onTestFinished, test } from "vitest";
import type { NatsStore } from "../../../src/apps/control-plane/resources/io/nats-store.ts";
import { serviceKey } from "../../../src/shared/core/names.ts";
import { ignoreRevisionConflict } from "../../../src/shared/nats/kv-bucket.ts";
import { createNatsLeaseStore } from "../../../src/shared/nats/lease-cell.ts";
import { systemClock } from "../../../src/shared/timing/system-clock.ts";
import { dumpBucket, loadBucket } from "../../compat/jetstream.ts";
import {
  balancingPolicyIn,
  policyChange,
  policyRevisionsIn,
} from "../../support/control-plane/policy-changes.ts";
import { createNatsStore } from "../../support/control-plane/resource-stores.ts";
import { scratchFolder } from "../../support/harness/scratch-folder.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { INBOX_PREFIX, startNatsServer } from "../../support/replication/nats-bus.ts";
import { findNatsServer } from "../../support/replication/nats-server.ts";

const BUCKET = "weir-policies-test";
const STREAM = `KV_${BUCKET}`;
const [orders, carts] = [serviceKey("default", "orders"), serviceKey("default", "carts")];

const until = (what: string, check: () => unknown) => waitUntil(what, check);
const isWell = ({ state }: NatsStore) => state.isWritable && state.problem === "";

async function stage() {
  const server = await startNatsServer({ hasJetStream: true });
  const connection = await connect({ servers: server.url });
  onTestFinished(() => connection.close());
  const replica = (path = join(scratchFolder(), "copy")) =>
    createNatsStore({ server, path }, { verifyIntervalMs: 50 });
  const path = join(scratchFolder(), "copy");
  const first = replica(path);
  await until("it is writable", () => isWell(first));
  await first.write(policyChange(orders, "random"));
  const kv = await connection.jetstream().views.kv(BUCKET);
  return {
    connection,
    replica,
    first,
    path,
    kv,
    streams: (await connection.jetstreamManager()).streams,
  };
}

test("ignoreRevisionConflict treats both NATS error codes for a stale write as a conflict", async () => {
  const refusal = (code: number) =>
    Promise.reject(
      Object.assign(new NatsError("", ""), {
        api_error: { code: 400, err_code: code, description: "" },
      }),
    );
  expect([
    await ignoreRevisionConflict(refusal(10071)),
    await ignoreRevisionConflict(refusal(10164)),
  ]).toEqual([undefined, undefined]);
  await expect(ignoreRevisionConflict(refusal(10077))).rejects.toBeInstanceOf(NatsError);
});

describe.skipIf(findNatsServer() === undefined)(
  "JetStream data modified with the NATS tools",
  () => {
    test.each(["delete", "purge"] as const)(
      "a %s of a NATS KV key deletes the resource on all replicas",
      async (verb) => {
        const { first, replica, kv } = await stage();
        await kv[verb]("default.orders");
        const later = replica();
        await until("both agree", () =>
          [first, later].every((one) => isWell(one) && !balancingPolicyIn(one, orders)),
        );
        await first.write(policyChange(orders, "peak_ewma", { expected: "none" }));
      },
    );

    test("a KV value that Weir did not write is reported by its key, and can be overwritten", async () => {
      const { first, kv } = await stage();
      await kv.put("default.orders", "balancing: peak_ewma");
      await until("it is named", () => first.state.problem.includes("key default.orders"));
      expect(balancingPolicyIn(first, orders)).toBe("random");
      await first.write(policyChange(orders, "round_robin"));
      await until("the problem ends", () => isWell(first));
    });

    test.each([
      ["purged", "lacks revision 1 of the Policy of default/orders"],
      ["deleted", "was recreated"],
    ])(
      "a running replica detects that its JetStream stream was %s, and can repair the stream",
      async (what, why) => {
        const { first, replica, streams } = await stage();
        await (what === "purged" ? streams.purge(STREAM) : streams.delete(STREAM));
        await until("it is noticed", () => first.state.problem.includes(why));
        expect(await first.repair()).toBe(1);
        const later = replica();
        await until("both have it", () =>
          [first, later].every((one) => isWell(one) && balancingPolicyIn(one, orders)),
        );
      },
    );

    test("a replica detects a stream that was restored from an old backup, even after new writes", async () => {
      const { connection, first, path, replica, streams } = await stage();
      const backup = await dumpBucket(connection, BUCKET);
      await first.write(policyChange(orders, "source_hash"));
      await first.close();
      await streams.delete(STREAM);
      await loadBucket(connection, backup);
      const other = replica();
      await until("it is writable", () => isWell(other));
      await other.write(policyChange(carts, "random"));
      await other.write(policyChange(carts, "peak_ewma"));
      const back = replica(path);
      await until("it is noticed", () => back.state.problem.includes("lacks revision 2"));
      await back.repair();
      for (const store of [back, other]) {
        await until(
          "they agree",
          () => isWell(store) && store.history.digest() === back.history.digest(),
        );
        expect(policyRevisionsIn(store, orders).map(({ policy }) => policy?.balancing)).toEqual([
          "source_hash",
          "random",
        ]);
        expect(balancingPolicyIn(store, carts)).toBe("peak_ewma");
      }
    });

    test("the store and the leader lease work in a NATS account that requires max_bytes", async () => {
      const config =
        "accounts { A { jetstream { max_bytes_required: true }, users: [{ user: a, password: b }] } }";
      const server = await startNatsServer({ hasJetStream: true, config });
      const servers = [server.url.replace("//", "//a:b@")];
      const store = createNatsStore({ server, path: join(scratchFolder(), "copy") }, { servers });
      await until("it is writable", () => isWell(store));
      await store.write(policyChange(orders, "random"));
      const dial = {
        servers,
        name: "test",
        inboxPrefix: INBOX_PREFIX,
        clock: systemClock,
        random: Math.random,
      };
      const cell = createNatsLeaseStore({
        ...dial,
        bucket: "leader",
        job: "policies",
        replicas: 1,
      });
      onTestFinished(() => cell.close());
      await until("it is written", () => cell.write("a", 0));
      const connection = await connect({ servers: server.url, user: "a", pass: "b" });
      onTestFinished(() => connection.close());
      await (await connection.jetstreamManager()).streams.delete("KV_leader");
      expect(await cell.read()).toBeUndefined();
      expect(await cell.write("b", 0)).toBeGreaterThan(0);
    });
  },
);
