import { existsSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { connect } from "nats";
import { test as anyTest, expect, onTestFinished } from "vitest";
import { openBackupFolder } from "../../../src/apps/cli/backup/io/backup-folder.ts";
import { freePort } from "../../support/harness/free-port.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import {
  connectTestApi,
  startReplicaIn,
  startSecureCluster,
} from "../../support/identity/secure-cluster.ts";
import { findNatsServer, NatsServerProcess } from "../../support/replication/nats-server.ts";

const test = anyTest.skipIf(!findNatsServer());

const [BUCKET, KEY] = ["weir-weir-policies", "default.orders.Access"];
const name = { kind: "Access", namespace: "default", name: "orders" };
const allowing = (caller: string) => JSON.stringify({ allow: [{ callers: [caller] }] });

async function guardedMesh(flags: Record<string, unknown> = {}) {
  const nats = await NatsServerProcess.start({ hasJetStream: true });
  onTestFinished(() => nats.stop());
  const client = await connect({ servers: nats.url });
  onTestFinished(() => client.close());
  const cluster = await startSecureCluster({}, { nats: nats.url, replicaId: "one", ...flags });
  const apply = (caller: string) => {
    const blank = { etag: "", revision: 0n, changedAt: undefined, changedBy: "" };
    const resources = [{ name, spec: allowing(caller), ...blank }];
    const request = { resources, validateOnly: false, requestId: "", sources: [] };
    return cluster.api().resources.applyResources(request);
  };
  await waitUntil("an Access is applied", () => apply("*"));
  const bucket = await client.jetstream().views.kv(BUCKET, { bindOnly: true });
  const open = (await bucket.get(KEY))?.string() ?? "";
  await apply("web");
  const authority = () => readFileSync(join(cluster.stateDir, "authority"), "utf8");
  await waitUntil("the CA has counted both", () => /count\\":2/.test(authority()));
  const another = async (replicaId: string) => {
    const flags = { nats: nats.url, replicaId, join: await cluster.token("replica", []) };
    const replica = await startReplicaIn(join(cluster.folder, replicaId), flags);
    return { ...replica, api: () => connectTestApi(replica.address, { member: cluster.operator }) };
  };
  const streams = (await client.jetstreamManager()).streams;
  return { nats, cluster, apply, bucket, open, another, streams };
}

type Replica = { api(): ReturnType<typeof connectTestApi> };

const specAt = async (replica: Replica) =>
  (await replica.api().resources.getResource({ name })).resource?.spec;
const problemAt = async (replica: Replica) =>
  (await replica.api().admin.getStatus({})).policyStore?.problem ?? "";
const reports = (replica: Replica, text: string) =>
  waitUntil(`it reports ${text}`, async () => (await problemAt(replica)).includes(text));

test("a NATS client can neither delete an Access resource nor restore an older version", async () => {
  const { cluster, apply, bucket, open, another } = await guardedMesh();
  const forged = { ...JSON.parse(open), spec: null, changeId: "x#99" };
  const attempts = [
    () => bucket.delete(KEY),
    () => bucket.put(KEY, JSON.stringify(forged)),
    () => bucket.put(KEY, open),
  ];
  for (const attempt of attempts) {
    await attempt();
    await reports(cluster, "by a client of NATS");
    expect(await specAt(cluster)).toBe(allowing("web"));
    await apply("web");
    await waitUntil("the same apply mends it", async () => !(await problemAt(cluster)));
  }
  await bucket.put(KEY, open);
  const second = await another("two");
  await reports(second, "by a client of NATS");
  expect(await specAt(second)).toBe(allowing("web"));

  const request = { name, etag: "", validateOnly: false, requestId: "" };
  await waitUntil("it is deleted", () => cluster.api().resources.deleteResource(request));
  await waitUntil("the other one follows", () =>
    specAt(second).then(
      () => false,
      (error) => String(error).includes("does not exist"),
    ),
  );
}, 180_000);

test("a new replica serves nothing while NATS has lost an Access resource, until the store is repaired", async () => {
  const { cluster, another, streams } = await guardedMesh();
  const agent = await cluster.member("service", "default/orders");
  const second = await another("two");
  await second.stop();
  await streams.purge(`KV_${BUCKET}`, { filter: `$KV.${BUCKET}.${KEY}` });
  const { description } = (await streams.info(`KV_${BUCKET}`)).config;
  await streams.update(`KV_${BUCKET}`, {
    description: `${description?.replace(/ 1/, " 2")} repaired`,
  });
  rmSync(join(second.stateDir, "policies-last-good"), { force: true });
  await second.start();

  await reports(second, "lacks changes of an Access");
  const list = () =>
    connectTestApi(second.address, { member: agent }).registry.listServices({
      namespace: "default",
    });
  await expect(list()).rejects.toThrow("does not have the cluster's Access");
  await reports(cluster, "lacks the last change of the Access of default/orders");
  expect(await specAt(cluster)).toBe(allowing("web"));

  await cluster.api().backups.repairStore({});
  await waitUntil("it has the Access", () => specAt(second));
  expect(await specAt(second)).toBe(allowing("web"));
  await expect(list()).resolves.toEqual({ services: [] });
}, 180_000);

test("a replica restored from a backup rejects all callers until it has read the newer revocations", async () => {
  const consul = `127.0.0.1:${await freePort()}`;
  const { nats, cluster } = await guardedMesh({ consul });
  const token = await cluster.token("reader", ["consul"], { bearer: true });
  const departed = await cluster.member("operator", "departed");
  const backup = openBackupFolder(join(cluster.folder, "backup"));
  const read = (file: string) => readFileSync(join(cluster.stateDir, file));
  await backup.save("one", new Map(["authority", "policies-last-good"].map((f) => [f, read(f)])));
  await cluster
    .api()
    .identity.revoke({ name: "operator/departed", all: false, validateOnly: false });
  const key = read("replica-key.pem");
  await cluster.stop();
  await nats.kill();
  rmSync(cluster.stateDir, { recursive: true });
  await backup.restore("one", cluster.stateDir);
  writeFileSync(join(cluster.stateDir, "replica-key.pem"), key);
  await cluster.start();

  const ask = () => connectTestApi(cluster.address, { member: departed }).admin.getStatus({});
  await expect(ask()).rejects.toThrow("was restored from a backup");
  const headers = { "x-consul-token": token };
  const list = await fetch(`http://${consul}/v1/health/service/orders`, { headers });
  expect([list.status, await list.text()]).toEqual([503, expect.stringContaining("was restored")]);
  await nats.start();
  await waitUntil("it serves", () => cluster.api().admin.getStatus({}));
  await expect(ask()).rejects.toThrow("was revoked");
  expect(existsSync(join(cluster.stateDir, "restored"))).toBe(false);
}, 180_000);
