import { cpSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { trustFromWire } from "../../../src/identity/member/identity-client.ts";
import { startReplicaIn, startSecureCluster } from "../../support/identity/secure-cluster.ts";

/** Creates a member that knows of an issuer rotation. The first replica in its address list has missed the rotation. */
async function afterRotation() {
  const cluster = await startSecureCluster();
  const [copy, folder] = [join(cluster.folder, "copy"), join(cluster.folder, "member")];
  await cluster.joinWith(await cluster.token("service", ["default/web"]), folder);
  cpSync(cluster.stateDir, copy, { recursive: true, filter: (path) => !path.endsWith("lock") });
  const stale = await startReplicaIn(copy);
  const request = { step: "issuers", caCert: "", caKey: "", certificateTtlSeconds: 0 };
  await cluster.api().identity.rotate(request);
  const member = await cluster.identityIn(folder, [stale.address, cluster.address]);
  member.learn(trustFromWire((await cluster.api().identity.getAuthority({})).trust), []);
  return { cluster, member };
}

test("a member skips a stale replica, and renews its certificate at a replica that knows of the latest rotation", async () => {
  const { member } = await afterRotation();
  expect(member.isDue).toBe(true);
  await member.renew();
  expect(member.isDue).toBe(false);
});

test("a member renews at a replica that missed a rotation only if the member's current certificate was rejected", async () => {
  const { cluster, member } = await afterRotation();
  const [former] = member.svids();
  await cluster.stop();
  await expect(member.renew()).rejects.toThrow("has heard of the last rotation");
  expect(member.svids()[0]).toBe(former);
  member.markRefusedByReplica();
  await member.renew();
  expect(member.svids()[0].cert).not.toBe(former.cert);
});
