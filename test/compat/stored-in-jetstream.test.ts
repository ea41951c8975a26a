import { readFileSync } from "node:fs";
import { join } from "node:path";
import { connect } from "nats";
import { describe, expect, onTestFinished, test } from "vitest";
import { serviceKey } from "../../src/shared/core/names.ts";
import { createNatsLeaseStore } from "../../src/shared/nats/lease-cell.ts";
import { systemClock } from "../../src/shared/timing/system-clock.ts";
import {
  balancingPolicyIn,
  policyChange,
  policyRevisionsIn,
} from "../support/control-plane/policy-changes.ts";
import { createNatsStore } from "../support/control-plane/resource-stores.ts";
import { scratchFolder } from "../support/harness/scratch-folder.ts";
import { waitUntil } from "../support/harness/wait-until.ts";
import { INBOX_PREFIX, startNatsServer } from "../support/replication/nats-bus.ts";
import { findNatsServer } from "../support/replication/nats-server.ts";
import { LEADER_ID, POLICY_CHANGES } from "./fixtures/contents.ts";
import { dumpBucket, loadBucket, publishDumpedMessage } from "./jetstream.ts";
import { fixturePath } from "./state-folder.ts";

const POLICIES = "weir-weir-policies";
const LEADERS = "weir-weir-leader";
const REFUSAL =
  /in the NATS bucket weir-weir-\w+ was written by a later release of Weir \(format 99/;
const orders = serviceKey("shop", "orders");

async function natsWith(commit: string, bucket: string) {
  const server = await startNatsServer({ hasJetStream: true });
  const connection = await connect({ servers: server.url });
  onTestFinished(() => connection.close());
  await loadBucket(
    connection,
    JSON.parse(readFileSync(fixturePath(`${commit}/${bucket}.json`), "utf8")),
  );
  return { server, connection, kv: await connection.jetstream().views.kv(bucket) };
}

async function policies() {
  const nats = await natsWith("70f3af6", POLICIES);
  const path = join(scratchFolder(), "policies-last-good");
  const store = createNatsStore({ server: nats.server, path }, { bucket: POLICIES });
  await waitUntil("the store has read the bucket", () => store.state.isWritable);
  const write = (service: string, changeId: string) =>
    store.write(policyChange(serviceKey("shop", service), "random", { changeId }));
  return { ...nats, store, write };
}

async function leader() {
  const nats = await natsWith("f609d6c", LEADERS);
  const dial = { servers: [nats.server.url], name: "test", inboxPrefix: INBOX_PREFIX };
  const deps = { clock: systemClock, random: Math.random };
  const cell = createNatsLeaseStore({
    ...dial,
    ...deps,
    bucket: LEADERS,
    job: "policies",
    replicas: 1,
  });
  onTestFinished(() => cell.close());
  await waitUntil("the cell answers", () => cell.read());
  return { ...nats, cell };
}

describe.skipIf(findNatsServer() === undefined)("data stored in JetStream", () => {
  test("policies that commit 70f3af6 stored in JetStream still load and can be updated", async () => {
    const { store, write, kv } = await policies();
    const [first, second, third, fourth] = POLICY_CHANGES;
    expect(policyRevisionsIn(store, orders)).toMatchObject([third, first]);
    expect(policyRevisionsIn(store, serviceKey("shop", "carts"))).toMatchObject([fourth, second]);
    await write("orders", "new");
    expect((await kv.get("shop.orders"))?.json()).toEqual({
      kind: "Policy",
      namespace: "shop",
      service: "orders",
      version: 1,
      spec: { balancing: "random" },
      changedAtMs: expect.any(Number),
      changedBy: "ann",
      changeId: "new",
    });
  });

  test("a stored policy with a newer format version cannot be overwritten until it is purged", async () => {
    const { store, write, kv, connection } = await policies();
    const later = { ...(await kv.get("shop.orders"))?.json<object>(), version: 99, policy: null };
    await kv.put("shop.orders", JSON.stringify(later));
    const before = await dumpBucket(connection, POLICIES);
    expect(await waitUntil("it is reported", () => store.state.problem || false)).toMatch(REFUSAL);
    expect(balancingPolicyIn(store, orders)).toBe("least_request");
    await expect(write("orders", "refused")).rejects.toThrow(REFUSAL);
    expect(await dumpBucket(connection, POLICIES)).toEqual(before);
    await write("carts", "of another service");
    await kv.purge("shop.orders");
    await write("orders", "again");
    expect(balancingPolicyIn(store, orders)).toBe("random");
    await waitUntil("the problem ends", () => store.state.problem === "");
  });

  test("a leader lease from commit f609d6c loads, and is rewritten in the same format", async () => {
    const { cell, kv, connection } = await leader();
    expect(await cell.read()).toEqual({ revision: 1, value: LEADER_ID });
    expect(await cell.write("two", 1)).toBe(2);
    expect((await kv.get("policies"))?.string()).toBe("two");
    expect((await dumpBucket(connection, LEADERS)).messages).toMatchObject([
      { headers: { "Weir-Format": "1" } },
    ]);
  });

  test("a leader lease with a newer format version is rejected until it is purged", async () => {
    const { cell, kv, connection } = await leader();
    await publishDumpedMessage(connection, {
      subject: `$KV.${LEADERS}.policies`,
      headers: { "Weir-Format": "99" },
      value: "?",
    });
    await expect(cell.read()).rejects.toThrow(REFUSAL);
    expect(await cell.write("two", 1)).toBeUndefined();
    await kv.purge("policies");
    expect(await cell.read()).toEqual({ revision: 3, value: "" });
  });
});
