import { cpSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { connect } from "nats";
import { test as anyTest, expect, onTestFinished } from "vitest";
import { LocalAuthority } from "../../../src/apps/control-plane/identity/io/state/local-authority.ts";
import { refreshIdentityOnce } from "../../../src/identity/member/catch-up.ts";
import { loadIdentity } from "../../../src/identity/member/open-identity.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import {
  connectTestApi,
  startReplicaIn,
  startSecureCluster,
} from "../../support/identity/secure-cluster.ts";
import { findNatsServer, NatsServerProcess } from "../../support/replication/nats-server.ts";

const test = anyTest.skipIf(!findNatsServer());

async function twoReplicas(mode: "strict" | "permissive", isJoined = true) {
  const nats = await NatsServerProcess.start({ hasJetStream: true });
  onTestFinished(() => nats.stop());
  const client = await connect({ servers: nats.url });
  onTestFinished(() => client.close());
  const heard: string[] = [];
  client.subscribe(">", {
    callback: (_, { data }) => void heard.push(Buffer.from(data).toString()),
  });
  const cluster = await startSecureCluster({ mode }, { nats: nats.url, replicaId: "one" });
  const token = await waitUntil("a token is made", () => cluster.token("replica", []));
  const flags = { nats: nats.url, replicaId: "two", ...(isJoined && { join: token }) };
  const second = await startReplicaIn(join(cluster.folder, "two"), flags);
  const sees = async () => (await cluster.api().admin.listMembers({})).members.length === 2;
  await waitUntil("the replicas see each other", sees);
  const bucket = await client.jetstream().views.kv("weir-weir-policies", { bindOnly: true });
  return { nats, cluster, second, flags, token, heard, bucket };
}

test("a single-use join token works only once across all replicas", async () => {
  const { cluster, second, heard } = await twoReplicas("strict");
  const token = await cluster.token("service", ["default/orders"]);
  const joinAt = (address: string, name: string) =>
    loadIdentity({
      ...cluster.deps,
      addresses: [address],
      folder: join(cluster.folder, name),
      join: token,
    });
  const results = await Promise.allSettled([
    joinAt(cluster.address, "x"),
    joinAt(second.address, "y"),
  ]);
  const members = results.flatMap((result) =>
    result.status === "fulfilled" ? [result.value] : [],
  );
  expect(members).toHaveLength(1);

  await cluster
    .api()
    .identity.rotate({ step: "root", caCert: "", caKey: "", certificateTtlSeconds: 0 });
  await cluster.stop();
  const member = await cluster.identityIn(cluster.operatorFolder, [second.address]);
  await waitUntil("the other one issues under the new root", async () => {
    await refreshIdentityOnce(member);
    return member.trust().generation === 2 && !member.isDue;
  });
  const key = new LocalAuthority(second.stateDir).read()?.secrets.rootKey.split("\n")[1] ?? "";
  expect(heard.some((text) => text.includes("sealed"))).toBe(true);
  expect(heard.filter((text) => text.includes(key) || text.includes("PRIVATE KEY"))).toEqual([]);
}, 180_000);

test("a NATS client can forge neither Rights resources nor the CA", async () => {
  const { cluster, bucket } = await twoReplicas("strict");
  const spec = { grants: [{ to: ["caller/anonymous"], verbs: ["list"], on: ["*"] }] };
  const value = {
    kind: "Rights",
    namespace: "default",
    service: "mine",
    changedAtMs: 1,
    changedBy: "x",
    changeId: "x",
  };
  await bucket.put("default.mine.Rights", JSON.stringify({ ...value, spec }));
  const stored = JSON.parse((await bucket.get("default.mesh.Authority"))?.string() ?? "");
  stored.spec.body = JSON.stringify({
    ...JSON.parse(stored.spec.body),
    mode: "permissive",
    version: 1e9,
  });
  const forged = await bucket.put("default.mesh.Authority", JSON.stringify(stored));
  const isMended = async () =>
    ((await bucket.get("default.mesh.Authority"))?.revision ?? 0) > forged;
  await waitUntil("a replica has written the CA again", isMended);
  expect((await cluster.api().identity.getAuthority({})).trust?.mode).toBe("strict");
  await expect(
    connectTestApi(cluster.address).registry.listServices({ namespace: "" }),
  ).rejects.toThrow("lacks the right");
  expect((await cluster.api().admin.getStatus({})).policyStore?.problem).toContain(
    "Weir did not write",
  );
}, 180_000);

test("strict mode is refused while a replica without a cluster identity is running", async () => {
  const { cluster, second, flags, token } = await twoReplicas("permissive", false);
  const policy = { kind: "Policy", namespace: "default", name: "orders" };
  const spec = JSON.stringify({ balancing: "round_robin" });
  const resources = [
    { name: policy, spec, etag: "", revision: 0n, changedAt: undefined, changedBy: "" },
  ];
  const apply = () =>
    connectTestApi(second.address).resources.applyResources({
      resources,
      validateOnly: false,
      requestId: "",
      sources: [],
    });
  await waitUntil("the policy is applied", apply);
  const turnStrict = () => cluster.api().identity.setMode({ mode: "strict" });
  await expect(turnStrict()).rejects.toThrow("would cut off the replicas two");
  await second.stop();
  await turnStrict();
  const third = await startReplicaIn(join(cluster.folder, "three"), {
    ...flags,
    replicaId: "three",
    join: token,
  });
  const copy = () => readFileSync(join(third.stateDir, "policies-last-good"), "utf8");
  await waitUntil("a new replica has the policy", () => copy().includes("round_robin"));
}, 180_000);

test("a revoked replica loses access to the CA and stops", async () => {
  const { nats, cluster, second } = await twoReplicas("strict");
  const { replicas } = await cluster.api().identity.getAuthority({});
  const name = replicas.find(({ replicaId }) => replicaId === "two")?.holder ?? "";
  expect(
    await cluster.api().identity.revoke({ name, all: false, validateOnly: false }),
  ).toMatchObject({
    replicaIds: ["two"],
    ids: ["spiffe://weir/replica/two"],
  });
  const isOut = () => {
    try {
      return new LocalAuthority(second.stateDir).read() === undefined;
    } catch (error) {
      return String(error).includes("was revoked");
    }
  };
  await waitUntil("its files open nothing", isOut);
  expect(await second.server().ended).toBe(1);
  const isAlone = async () =>
    (await cluster.api().admin.listMembers({})).members.some(({ state }) => state !== "alive");
  await waitUntil("it is missed", isAlone);
  await cluster.api().identity.revoke({ name: "0123456789", all: false, validateOnly: false });

  const other = await startSecureCluster({}, { nats: nats.url, replicaId: "other" });
  const problem = async () => (await other.api().identity.getAuthority({})).problem;
  await waitUntil("it names the cause", async () =>
    (await problem()).includes("another `weir init`"),
  );
  expect((await cluster.api().identity.getAuthority({})).problem).toBe("");
}, 180_000);

test("a replica without the CA serves no caller, and a replica cloned from another cannot change the CA", async () => {
  const { nats, cluster, second, bucket } = await twoReplicas("strict");
  const emptied = await startReplicaIn(join(cluster.folder, "empty"), {
    nats: nats.url,
    replicaId: "empty",
  });
  expect(await emptied.server().ended).toBe(1);
  await expect(
    connectTestApi(emptied.address).registry.listServices({ namespace: "" }),
  ).rejects.toThrow(/WEIR_JOIN|shutting down/);

  // Wait until both replicas have stored their ids, so that any later write must come from the cloned replica.
  await waitUntil("both replicas have recorded their ids", async () => {
    const stored = (await bucket.get("default.mesh.Authority"))?.string() ?? "";
    return ["one", "two"].every((id) =>
      stored.replaceAll("\\", "").includes(`"replicaId":"${id}"`),
    );
  });
  await second.stop();
  const copy = join(cluster.folder, "copy");
  for (const name of ["authority", "replica-key.pem"])
    cpSync(join(cluster.stateDir, name), join(copy, name));
  const { revision } = (await bucket.get("default.mesh.Authority")) ?? {};
  await startReplicaIn(copy, { nats: nats.url, replicaId: "copy" });
  const clones = async () => (await cluster.api().identity.getAuthority({})).clonedReplicaIds;
  await waitUntil("the copy is named", async () => (await clones()).join() === "copy");
  expect((await bucket.get("default.mesh.Authority"))?.revision).toBe(revision);
}, 180_000);
