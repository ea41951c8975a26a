import { X509Certificate } from "node:crypto";
import { chmodSync, chownSync, readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { joinedServers } from "../../../src/apps/cli/identity/io/joined-servers.ts";
import { openEndpointFile } from "../../../src/client/endpoint-file/endpoint-file.ts";
import { readJoinToken } from "../../../src/identity/core/token-text.ts";
import { withTokenAddresses } from "../../../src/identity/identity-fields.ts";
import { openJoinedIdentity } from "../../../src/identity/joined-identity.ts";
import { idAndHolderOf, readIdentity } from "../../../src/identity/member/identity-folder.ts";
import { joinReplacingIdentity, loadIdentity } from "../../../src/identity/member/open-identity.ts";
import { systemClock } from "../../../src/shared/timing/system-clock.ts";
import {
  SILENT_LOG,
  startReplicaIn,
  startSecureCluster,
} from "../../support/identity/secure-cluster.ts";

const WEB = ["default/web"];

test("a saved identity is not replaced by a token for another identity, or by a deleted token", async () => {
  const cluster = await startSecureCluster();
  const folder = join(cluster.folder, "agent");
  const web = await cluster.joinWith(await cluster.token("service", WEB), folder);
  const billing = await cluster.token("service", ["default/billing"]);
  await expect(cluster.joinWith(billing, folder)).rejects.toThrow(
    /would replace .*web.*--state-dir/,
  );

  const over = await cluster.token("service", WEB);
  await cluster.api().identity.deleteToken({ id: readJoinToken(over).id });
  expect((await cluster.joinWith(over, folder)).svids()).toEqual(web.svids());

  await cluster.stop();
  const unsure = await cluster.joinWith(billing, folder);
  await cluster.start();
  await expect(unsure.renew()).rejects.toThrow("for another identity");
  expect(unsure.whyUnusable()).toContain("for another identity");

  await joinReplacingIdentity({ ...cluster.deps, folder, join: billing });
  await web.renew();
  expect(web.problem).toContain("would replace");
  const saved = readIdentity(folder);
  expect(saved && idAndHolderOf(saved).id).toContain("billing");
});

test("renewal preserves the identity files' owner and mode, and the saved join address", async () => {
  const cluster = await startSecureCluster();
  const folder = join(cluster.folder, "laptop");
  const token = await cluster.token("reader", ["ann"]);
  const member = await joinReplacingIdentity({ ...cluster.deps, folder, join: token });
  const paths = readdirSync(folder).map((name) => join(folder, name));
  const uid = process.getuid?.() || 65_534;
  for (const path of paths) {
    chownSync(path, uid, statSync(path).gid);
    chmodSync(path, 0o640);
  }
  await member.renew();
  for (const path of paths) expect(statSync(path)).toMatchObject({ uid, mode: 0o100640 });
  expect(joinedServers({ identity: folder })).toEqual([cluster.address]);
  expect(joinedServers({ identity: cluster.operatorFolder })).toEqual([]);
});

test("a member that has already joined starts from its saved addresses and rules", async () => {
  const cluster = await startSecureCluster();
  const token = await cluster.token("service", WEB);
  const stateDir = join(cluster.folder, "agent");
  const member = await cluster.joinWith(token, join(stateDir, "identity"));
  const stale = token.replace(cluster.address, "127.0.0.1:1");
  const settings = withTokenAddresses({ join: stale, controlPlane: [], stateDir }, true);
  const joined = await openJoinedIdentity(settings, SILENT_LOG, 0);
  await joined?.stop();
  expect(joined?.controlPlane).toEqual([cluster.address, "127.0.0.1:1"]);

  const lastWeek = { ...systemClock, wallMs: () => Date.now() - 7 * 86_400_000 };
  await openEndpointFile(stateDir, "", lastWeek, SILENT_LOG).save({ services: [], positions: [] });
  expect(openEndpointFile(stateDir, "", systemClock, SILENT_LOG, member).load()).toBeDefined();
  expect(openEndpointFile(stateDir, "", systemClock, SILENT_LOG).load()).toBeUndefined();

  expect(member.whyUnusable()).toBeUndefined();
  await cluster
    .api()
    .identity.revoke({ name: readJoinToken(token).id, all: false, validateOnly: false });
  await expect(member.renew()).rejects.toThrow("was revoked");
  expect(member.whyUnusable()).toContain("was revoked");
});

test("a member keeps its certificate if a renewal returns an expired certificate", async () => {
  const cluster = await startSecureCluster();
  const folder = join(cluster.folder, "agent");
  await cluster.joinWith(await cluster.token("service", WEB), folder);
  const clock = { ...systemClock, wallMs: () => Date.now() + 60 * 86_400_000 };
  const member = await loadIdentity({ ...cluster.deps, clock, folder });
  const former = member.svids();
  await expect(member.renew()).rejects.toThrow("compare the clocks");
  expect(member.svids()).toBe(former);
});

test("a member's certificate becomes due for renewal when its clock is set back", async () => {
  const cluster = await startSecureCluster();
  const folder = join(cluster.folder, "agent");
  await cluster.joinWith(await cluster.token("service", WEB), folder);
  let offsetMs = 0;
  const clock = { ...systemClock, wallMs: () => Date.now() + offsetMs };
  const member = await loadIdentity({ ...cluster.deps, clock, folder });
  expect(member.isDue).toBe(false);
  offsetMs = -3_600_000;
  expect(member.isDue).toBe(true);
  const { validFrom } = new X509Certificate(member.trust().roots);
  expect(Date.parse(validFrom)).toBeLessThan(Date.now() - 300 * 86_400_000);
});

test("with --require-ca, a server without a CA does not start", async () => {
  const cluster = await startSecureCluster({}, { requireCa: true });
  const emptied = startReplicaIn(join(cluster.folder, "empty"), { requireCa: true });
  await expect(emptied).rejects.toThrow("--state-dir holds no CA");
});

test("a member that may change its services uses its new token once the control plane is back", async () => {
  const cluster = await startSecureCluster();
  const folder = join(cluster.folder, "agent");
  await cluster.joinWith(await cluster.token("service", WEB), folder);
  const token = await cluster.token("service", ["default/billing", ...WEB]);
  await cluster.stop();
  const host = await loadIdentity({
    ...cluster.deps,
    folder,
    join: token,
    mayChangeServices: true,
  });
  await cluster.start();
  await host.renew();
  expect((await cluster.identityIn(folder)).svids().map(({ id }) => id)).toEqual([
    "spiffe://weir/ns/default/svc/billing",
    "spiffe://weir/ns/default/svc/web",
  ]);
});
