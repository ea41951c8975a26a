import { createPrivateKey, X509Certificate } from "node:crypto";
import { cpSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { expect, test } from "vitest";
import { natsPinOf } from "../../src/apps/control-plane/identity/io/bus/nats-keys.ts";
import { verifyRevocationList } from "../../src/apps/control-plane/identity/io/revocation/receipts.ts";
import { LocalAuthority } from "../../src/apps/control-plane/identity/io/state/local-authority.ts";
import { readIdentity } from "../../src/identity/member/identity-folder.ts";
import { identityInCertificate } from "../../src/identity/tls/peer-identity.ts";
import { aTerminal } from "../support/programs/commands.ts";

/** The output of `weir init` and `weir ca rotate --state-dir`. Its keys are for tests only. */
const FOLDER = fileURLToPath(new URL("fixtures/e864216", import.meta.url));

test("a version 1 CA file loads with its root certificates and encrypted key", () => {
  const { authority, secrets } = new LocalAuthority(FOLDER).read() ?? expect.unreachable();
  expect(authority).toMatchObject({ trustDomain: "example.test", mode: "strict", generation: 2 });
  expect(authority.roots.map(({ state }) => state)).toEqual(["trusted", "active"]);
  const root = new X509Certificate(authority.roots[1]?.cert ?? "");
  expect(root.checkPrivateKey(createPrivateKey(secrets.rootKey))).toBe(true);
  expect(Object.keys(secrets.busKeys)).toEqual(authority.roots.map(({ pin }) => pin));
});

test("a version 1 identity file loads with its key, certificate and trusted roots", () => {
  const { key, certificates, trust } = readIdentity(FOLDER) ?? expect.unreachable();
  const leaf = new X509Certificate(certificates[0] ?? "");
  expect(identityInCertificate(leaf)?.id).toBe("spiffe://example.test/operator/admin");
  expect(leaf.checkPrivateKey(createPrivateKey(key))).toBe(true);
  expect(trust).toMatchObject({ trustDomain: "example.test", mode: "strict", generation: 2 });
});

test("stored CA and identity files keep their members, revocations and deleted tokens when loaded", () => {
  const folder = fileURLToPath(new URL("fixtures/1176d9c0", import.meta.url));
  const { authority } = new LocalAuthority(folder).read() ?? expect.unreachable();
  const { trust, joinedAt } = readIdentity(folder) ?? expect.unreachable();
  const { revoked, deleted, strictSinceMs, holders } = authority;
  expect([revoked.length, deleted?.length, joinedAt?.length]).toEqual([1, 1, 1]);
  expect(holders).toContainEqual(expect.objectContaining({ names: ["ann"], wasRevoked: true }));
  const refusals = verifyRevocationList(trust.receipt ?? "", authority);
  expect(refusals).toMatchObject({ revoked, deleted, strictSinceMs });
});

test("a replica's stored NATS membership loads, and still matches the fingerprint of the replica's key", () => {
  const folder = fileURLToPath(new URL("fixtures/2179472a", import.meta.url));
  const { authority } = new LocalAuthority(folder).read() ?? expect.unreachable();
  const pin = natsPinOf(readFileSync(`${folder}/replica-key.pem`, "utf8"));
  const name = authority.nats?.founder;
  expect(authority.nats).toMatchObject({ cluster: "prod", hasMoved: false, names: [name] });
  expect(authority.replicas.map(({ nats }) => nats)).toEqual([
    { name, pin, address: "192.0.2.1:7400" },
  ]);
});

test("a backup of release 0.4 restores a secured mesh together with a copy of the replica's key", async () => {
  const folder = fileURLToPath(new URL("fixtures/719327a3f", import.meta.url));
  const terminal = aTerminal();
  cpSync(join(folder, "backup"), join(terminal.folder, "saved"), { recursive: true });
  expect(await terminal.run("restore saved --state-dir state")).toMatchObject({
    exit: 0,
    err: expect.stringContaining("next, copy this replica's replica-key.pem into state"),
  });
  cpSync(join(folder, "replica-key.pem"), join(terminal.folder, "state/replica-key.pem"));
  await terminal.run("init --state-dir state");
  await terminal.server("--state-dir", "state");
  expect((await terminal.run("get access orders -o yaml")).out).toContain("web");
});
