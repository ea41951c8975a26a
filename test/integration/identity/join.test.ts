import { X509Certificate } from "node:crypto";
import { readdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { readJoinToken } from "../../../src/identity/core/token-text.ts";
import { redeemJoinCredential } from "../../../src/identity/member/enrol.ts";
import { callAnonymously, GRPC_TRANSPORT } from "../../../src/identity/member/identity-client.ts";
import { tokenCredential } from "../../../src/identity/member/join-credential.ts";
import { loadIdentity, openIdentity } from "../../../src/identity/member/open-identity.ts";
import { generatePrivateKey, publicKeyOf, signText } from "../../../src/identity/tls/keys.ts";
import { identityInCertificate } from "../../../src/identity/tls/peer-identity.ts";
import { ACCESS_ENFORCED, ACCESS_LABEL } from "../../../src/shared/core/agent-labels.ts";
import { errorDetailFor } from "../../../src/shared/core/error-condition.ts";
import { MeshError } from "../../../src/shared/core/mesh-error.ts";
import { freePort } from "../../support/harness/free-port.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { connectTestApi, startSecureCluster } from "../../support/identity/secure-cluster.ts";
import { anInstance } from "../../support/registry/builders.ts";

const ORDERS = ["default/orders"];

test("a join token can be used once, and yields a certificate for each of its services", async () => {
  const cluster = await startSecureCluster();
  const token = await cluster.token("service", ["default/orders", "shop/cart"]);
  const member = await cluster.joinWith(token);
  expect(member.svids().map(({ id }) => id)).toEqual([
    "spiffe://weir/ns/default/svc/orders",
    "spiffe://weir/ns/shop/svc/cart",
  ]);
  const leaf = new X509Certificate(member.svids()[0].cert);
  expect(leaf.subjectAltName).toBe("URI:spiffe://weir/ns/default/svc/orders, DNS:member.weir");
  expect(Date.now() - Date.parse(leaf.validFrom)).toBeGreaterThan(9 * 60_000);
  expect(
    (
      await connectTestApi(cluster.address, { member }).registry.listServices({
        namespace: "default",
      })
    ).services,
  ).toEqual([]);
  await expect(cluster.joinWith(token)).rejects.toThrow(/already used once.*--uses/);
});

test("among concurrent joins, exactly as many succeed as the token allows [full]", async () => {
  const cluster = await startSecureCluster();
  const token = await cluster.token("service", ORDERS, { uses: 5 });
  const results = await Promise.allSettled(
    Array.from({ length: 9 }, () => cluster.joinWith(token)),
  );
  expect(results.filter(({ status }) => status === "fulfilled")).toHaveLength(5);
  const { tokens } = await cluster.api().identity.getAuthority({});
  expect(tokens).toMatchObject([{ used: 5, uses: 5, createdBy: "spiffe://weir/operator/admin" }]);
});

test("a join can be retried with the same token after its response was lost [full]", async () => {
  const cluster = await startSecureCluster();
  const token = tokenCredential(readJoinToken(await cluster.token("service", ORDERS)));
  const same = { key: generatePrivateKey(), replicaId: "" };
  await redeemJoinCredential(token, same, cluster.deps);
  expect((await redeemJoinCredential(token, same, cluster.deps)).certificates).toHaveLength(1);

  const text = await cluster.token("service", ORDERS);
  const folder = join(cluster.folder, "agent");
  const first = await cluster.joinWith(text, folder);
  await cluster.stop();
  expect((await cluster.joinWith(text, folder)).svids()).toEqual(first.svids());
  for (const name of readdirSync(folder)) expect(statSync(join(folder, name)).mode & 0o77).toBe(0);
});

test("a wrong, deleted or foreign join token is rejected with the reason [full]", async () => {
  const [cluster, other] = await Promise.all([startSecureCluster(), startSecureCluster()]);
  const token = await cluster.token("service", ORDERS);
  const { id, secret } = readJoinToken(token);
  await expect(cluster.joinWith(token.replace(secret, "x".repeat(32)))).rejects.toThrow(
    "not known",
  );
  await expect(cluster.joinWith(token.slice(0, 50))).rejects.toThrow("not a whole join token");
  await expect(other.joinWith(token)).rejects.toThrow(/pinned, so nothing was sent/);
  await expect(cluster.joinWith(await cluster.token("replica", []))).rejects.toThrow(
    "is for `weir server`",
  );
  writeFileSync(join(cluster.folder, "file"), "");
  await expect(cluster.joinWith(token, join(cluster.folder, "file", "x"))).rejects.toThrow(
    "file/x",
  );
  const { tokens } = await cluster.api().identity.getAuthority({});
  expect(tokens.map(({ used }) => used)).toEqual([0, 0]);
  await cluster.api().identity.deleteToken({ id });
  await expect(cluster.joinWith(token)).rejects.toThrow("not known");
});

test("a certificate renewal keeps the member's identity, and needs the previous private key [full]", async () => {
  const cluster = await startSecureCluster();
  const member = await cluster.member("service", ...ORDERS);
  const [before] = member.svids();
  await member.renew();
  const [after] = member.svids();
  expect(after.key).not.toBe(before.key);
  const { id, holder = "" } = identityInCertificate(new X509Certificate(after.cert)) ?? {};
  expect(identityInCertificate(new X509Certificate(before.cert))).toMatchObject({ id, holder });

  const thief = generatePrivateKey();
  const publicKey = publicKeyOf(thief);
  const request = {
    certificate: after.cert,
    publicKey,
    signature: signText(thief, "renewal", publicKey),
    receipt: "",
  };
  const stolen = callAnonymously(cluster.address, member.trust().roots, (api) =>
    api.renewCertificates(request),
  );
  await expect(stolen).rejects.toThrow("its key did not sign");

  const api = connectTestApi(cluster.address, { member });
  const waiting = api.identity
    .getTrust({ knownVersion: 2n ** 50n, problem: "", receipt: "" }, 20_000)
    .catch(String);
  await api.registry.listServices({ namespace: "default" });
  const revoke = (name: string) =>
    cluster.api().identity.revoke({ name, all: false, validateOnly: false });
  await expect(revoke(`${holder.slice(0, 10)}.${"0".repeat(16)}`)).rejects.toThrow(holder);
  expect((await revoke("0123456789")).ids).toEqual([]);
  expect((await revoke(holder)).ids).toEqual(["spiffe://weir/ns/default/svc/orders"]);
  expect(await waiting).toContain("was revoked");
  await expect(api.registry.listServices({ namespace: "default" })).rejects.toThrow("was revoked");
  await expect(member.renew()).rejects.toMatchObject({
    message: expect.stringContaining("was revoked; join again"),
    detail: { info: { condition: "HOLDER_REVOKED" } },
  });
});

test("a member joins again if its certificate is too old to renew [full]", async () => {
  const cluster = await startSecureCluster();
  const renewCertificates = () =>
    Promise.reject(
      new MeshError("UNAUTHENTICATED", "any words", errorDetailFor("EXPIRED_BEYOND_RENEWAL")),
    );
  const member = await loadIdentity({
    ...cluster.deps,
    folder: join(cluster.folder, "agent"),
    join: await cluster.token("service", ORDERS, { uses: 2 }),
    transport: {
      ...GRPC_TRANSPORT,
      callWith: (address, roots, call) =>
        callAnonymously(address, roots, (api) => call({ ...api, renewCertificates })),
    },
  });
  await member.renew();
  const { tokens } = await cluster.api().identity.getAuthority({});
  expect(tokens).toMatchObject([{ used: 2 }]);
});

test("a member renews its certificate automatically, and can still renew an expired certificate [full]", async () => {
  const cluster = await startSecureCluster({ leafLifeMs: 5_000 });
  const stopRenewing = cluster.operator.keepFresh();
  // Retry, because on a busy machine the operator's first certificate can expire before it is renewed.
  const sleeper = await waitUntil("a join", () => cluster.member("service", ...ORDERS));
  const source = {
    folder: join(cluster.folder, "agent"),
    join: await waitUntil("a token", () => cluster.token("service", ORDERS)),
  };
  const { identity, stop } = await openIdentity({ ...cluster.deps, ...source });
  const [first] = identity.svids();
  await waitUntil("it has renewed", () => identity.svids()[0] !== first);
  await waitUntil("the sleeper's has expired", () => sleeper.svids()[0].expiresAtMs < Date.now());
  const { cert, key } = sleeper.svids()[0];
  const expired = { svids: () => [{ id: "", cert, key, expiresAtMs: Infinity }] as const };
  const stale = { ...expired, trust: () => sleeper.trust(), onChange: () => () => undefined };
  const refusal = () =>
    connectTestApi(cluster.address, { member: stale })
      .registry.listServices({ namespace: "default" })
      .catch(String);
  await waitUntil("it is refused", async () => /orders expired at/.test(String(await refusal())));
  await waitUntil("the sleeper is back", async () => {
    await sleeper.renew();
    return connectTestApi(cluster.address, { member: sleeper }).registry.listServices({
      namespace: "default",
    });
  });
  await waitUntil("the mode is set", () => cluster.api().identity.setMode({ mode: "permissive" }));
  await waitUntil("it knows the mode", () => identity.trust().mode === "permissive");
  await Promise.all([stop(), stopRenewing()]);
}, 120_000);

test("a bearer token grants access to the admin port until it is deleted, and cannot be used to join [full]", async () => {
  const cluster = await startSecureCluster();
  const token = await cluster.token("reader", ["prometheus"], { bearer: true });
  const get = (path: string, headers = {}) =>
    fetch(`http://${cluster.server().adminAddress}${path}`, { headers });
  const headers = { authorization: `Bearer ${token}` };
  expect([(await get("/healthz")).status, (await get("/metrics")).status]).toEqual([200, 401]);
  expect((await get("/metrics", headers)).status).toBe(200);
  const [, id = "", secret] = token.split(".");
  const asJoin = `weir-join-1.${id}.${secret}.${cluster.operator.trust().pin}.`;
  await expect(cluster.joinWith(asJoin)).rejects.toThrow("not known");
  await cluster.api().identity.deleteToken({ id });
  expect(await (await get("/metrics", headers)).text()).toContain(`token ${id} is not known`);
});

test("a Consul client with only a bearer token gets no instance that would refuse it [full]", async () => {
  const consul = `127.0.0.1:${await freePort()}`;
  const cluster = await startSecureCluster({}, { consul });
  const { registry } = connectTestApi(cluster.address, {
    member: await cluster.joinWith(await cluster.token("service", ORDERS)),
  });
  for (const [id, metadata] of [
    ["open", new Map()],
    ["guarded", new Map([[ACCESS_LABEL, ACCESS_ENFORCED]])],
  ] as const) {
    const instance = anInstance({ id, metadata, leaseMs: 300_000 });
    await registry.register({ instance, defaults: undefined, leaseToken: new Uint8Array() });
  }
  const headers = { "x-consul-token": await cluster.token("reader", ["consul"], { bearer: true }) };
  const list = await fetch(`http://${consul}/v1/health/service/orders`, { headers });
  expect(await list.json()).toMatchObject([{ Service: { ID: "open" } }]);
});

test("the state directory contains no token secrets, and no private key outside replica-key.pem [full]", async () => {
  const cluster = await startSecureCluster();
  const { secret } = readJoinToken(await cluster.token("service", ORDERS));
  await cluster.stop();
  const holding = readdirSync(cluster.stateDir).filter((name) => {
    const text = readFileSync(join(cluster.stateDir, name), "latin1");
    return text.includes("PRIVATE KEY") || text.includes(secret);
  });
  expect(holding).toEqual(["replica-key.pem"]);
  writeFileSync(join(cluster.stateDir, "authority"), "");
  await expect(cluster.start()).rejects.toThrow(/authority cannot be used.*WEIR_JOIN/);
});
