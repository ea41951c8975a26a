import { cpSync, existsSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { ThreadSigner } from "../../../src/apps/control-plane/identity/io/certificates/thread-signer.ts";
import { ClusterCa } from "../../../src/apps/control-plane/identity/io/cluster-ca.ts";
import {
  type ReplicaFiles,
  readReplicaFiles,
} from "../../../src/apps/control-plane/identity/io/state/signed-authority.ts";
import { readJoinToken } from "../../../src/identity/core/token-text.ts";
import { refreshIdentityOnce } from "../../../src/identity/member/catch-up.ts";
import { systemClock } from "../../../src/shared/timing/system-clock.ts";
import { freePort } from "../../support/harness/free-port.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import {
  connectTestApi,
  SILENT_LOG,
  startReplicaIn,
  startSecureCluster,
} from "../../support/identity/secure-cluster.ts";

const ONLY = { all: false, validateOnly: false };

test("a cluster restored from a backup recovers lost revocations from a member", async () => {
  const cluster = await startSecureCluster({ mode: "permissive" });
  const agent = await cluster.member("service", "default/orders");
  const departed = await cluster.member("operator", "departed");
  const token = await cluster.token("service", ["default/web"]);
  const backup = join(cluster.folder, "backup");
  cpSync(cluster.stateDir, backup, { recursive: true, filter: (path) => !path.endsWith("lock") });
  await cluster.api().identity.revoke({ name: "operator/departed", ...ONLY });
  await cluster.api().identity.deleteToken({ id: readJoinToken(token).id });
  await cluster.api().identity.setMode({ mode: "strict" });
  await refreshIdentityOnce(agent);

  await cluster.stop();
  rmSync(cluster.stateDir, { recursive: true });
  renameSync(backup, cluster.stateDir);
  await cluster.start();
  const api = connectTestApi(cluster.address, { member: agent });
  const receipt = agent.trust().receipt?.replace('"generation":1', '"generation":9') ?? "";
  const { trust } = await api.identity.getTrust({ knownVersion: 0n, problem: "", receipt });
  expect(trust).toMatchObject({ mode: "permissive", generation: 1 });

  await refreshIdentityOnce(agent);
  await expect(
    connectTestApi(cluster.address, { member: departed }).registry.listServices({ namespace: "" }),
  ).rejects.toThrow("was revoked");
  await expect(cluster.joinWith(token)).rejects.toThrow("not known");
  await cluster.api().identity.revoke({ name: "0123456789", ...ONLY });
  await refreshIdentityOnce(agent);
  expect(agent.trust()).toMatchObject({
    mode: "strict",
    revoked: [expect.any(String), "0123456789"],
  });
});

test("a member keeps its known revocations when it renews at a restored replica, even if the replica's version has caught up", async () => {
  const cluster = await startSecureCluster();
  const agent = await cluster.member("service", "default/orders");
  const backup = join(cluster.folder, "backup");
  cpSync(cluster.stateDir, backup, { recursive: true, filter: (path) => !path.endsWith("lock") });
  await cluster.api().identity.revoke({ name: "0123456789", ...ONLY });
  await refreshIdentityOnce(agent);

  await cluster.stop();
  rmSync(cluster.stateDir, { recursive: true });
  renameSync(backup, cluster.stateDir);
  await cluster.start();
  await cluster.api().identity.revoke({ name: "9876543210", ...ONLY });
  await agent.renew();
  expect(agent.trust().revoked).toEqual(["9876543210", "0123456789"]);
});

test("a replica without JetStream keeps revocations learned from a member across a restart", async () => {
  const cluster = await startSecureCluster();
  const departed = await cluster.member("operator", "departed");
  const copy = join(cluster.folder, "copy");
  cpSync(cluster.stateDir, copy, { recursive: true, filter: (path) => !path.endsWith("lock") });
  rmSync(join(copy, "policies"), { force: true });
  await cluster.api().identity.revoke({ name: "operator/departed", ...ONLY });
  await refreshIdentityOnce(cluster.operator);
  const cutOff = await startReplicaIn(copy, { nats: `nats://127.0.0.1:${await freePort()}` });
  const { receipt = "" } = cluster.operator.trust();
  const { identity } = connectTestApi(cutOff.address, { member: cluster.operator });
  await identity.getTrust({ knownVersion: 0n, problem: "", receipt });
  await waitUntil("it is saved", () => existsSync(join(copy, "receipt")));

  await cutOff.stop();
  await cutOff.start();
  await expect(
    connectTestApi(cutOff.address, { member: departed }).admin.getStatus({}),
  ).rejects.toThrow("was revoked");
});

test("a root rotation after a compromise gives the only replica a new key, even if the rotation is interrupted", async () => {
  const cluster = await startSecureCluster();
  const [path, nextPath] = ["replica-key.pem", "replica-key.next.pem"].map((name) =>
    join(cluster.stateDir, name),
  ) as [string, string];
  const stolen = readFileSync(path);
  const request = { step: "compromised", caCert: "", caKey: "", certificateTtlSeconds: 0 };
  expect((await cluster.api().identity.rotate(request)).notes.join()).toContain(
    "new replica-key.pem",
  );
  await cluster.stop();
  renameSync(path, `${path}.new`);
  writeFileSync(path, stolen);
  expect(() => cluster.local.read()).toThrow("is not the key of a replica");
  renameSync(`${path}.new`, nextPath);
  await cluster.local.rotate({ step: "compromised", own: undefined, leafLifeMs: undefined });
  expect([existsSync(nextPath), cluster.local.read()?.authority.roots.length]).toEqual([false, 3]);
});

test("the operator created by weir init is listed as a certificate holder, and cannot revoke itself", async () => {
  const cluster = await startSecureCluster();
  await cluster.member("reader", "ann");
  await refreshIdentityOnce(cluster.operator);
  const { identity } = cluster.api();
  const names = async () => (await identity.listHolders({})).holders.map(({ ids }) => ids).join();
  await waitUntil("init's operator is listed", async () => /admin.*ann/.test(await names()));
  await expect(identity.revoke({ name: "operator/admin", ...ONLY })).rejects.toThrow("your own");
  await identity.revoke({ name: "reader/ann", all: true, validateOnly: true });
  expect(await names()).toContain("reader/ann");
  await identity.revoke({ name: "reader/ann", ...ONLY });
  expect(await names()).not.toContain("reader/ann");
});

test("a replica whose clock is months ahead does not drop tokens or revocations from the shared CA state", async () => {
  const cluster = await startSecureCluster();
  await cluster.token("reader", ["prometheus"], { bearer: true });
  await cluster.api().identity.revoke({ name: "0123456789", ...ONLY });
  const ca = new ClusterCa({
    files: readReplicaFiles(cluster.stateDir) as ReplicaFiles,
    log: SILENT_LOG,
    replicaId: "ahead",
    hosts: [],
    allowsStrangers: false,
    signer: new ThreadSigner(),
    clock: { ...systemClock, wallMs: () => Date.now() + 60 * 86_400_000 },
    save: async () => undefined,
    newKey: async () => "",
  });
  const written = await new Promise<object>((resolve) => {
    const read = () => ({ json: "", etag: "" });
    const [write, signResources] = [async (spec: object) => resolve(spec), async () => undefined];
    ca.start({ read, write, signResources, watch: () => () => undefined }, () => ({
      ids: [],
      addresses: [],
    }));
  });
  ca.stop();
  expect(JSON.stringify(written)).toMatch(/prometheus.*0123456789/);
});
