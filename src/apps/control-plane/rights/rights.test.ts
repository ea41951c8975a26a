import { expect, test } from "vitest";
import {
  aControlPlane,
  aRegisterInput,
} from "../../../../test/support/control-plane/control-plane.ts";
import { FakeClock } from "../../../../test/support/determinism/fake-clock.ts";
import { aCaller, aSecuredControlPlane } from "../../../../test/support/identity/rights.ts";
import { aLeaseKey } from "../../../../test/support/registry/builders.ts";
import { ReplicaPair } from "../../../../test/support/replication/replica-pair.ts";
import { ALL_ITEMS_PAGE } from "../../../registry/page.ts";
import { decodeRecord, encodeRecord } from "../../../registry/store/registry-records.ts";
import { entryFromWire, entryToWire } from "../../../replication/wire/state-entry.ts";
import type { RegistrationId } from "../../../shared/core/names.ts";
import { instanceFromWire, instanceToWire } from "../../../shared/wire/instance.ts";
import type { ControlPlane } from "../start.ts";
import { compileHostPatterns, isHostAllowedByDefault } from "./addresses.ts";

const ORDERS = "spiffe://weir/ns/default/svc/orders";

const verdict = (plane: ControlPlane, name: string, verb: string, target: string) =>
  plane.access.rights.verdict(aCaller(name), { verb, target, identity: "" });

const register = (
  plane: ControlPlane,
  name: string,
  more: Parameters<typeof aRegisterInput>[0] = {},
) => plane.access.registry.register(aCaller(name), () => aRegisterInput(more));

test.each([
  ["default/orders", "register", "default/orders", true],
  ["default/orders", "register", "default/cart", false],
  ["default/orders", "register", "shop/orders", false],
  ["default/orders,shop/cart", "drain", "shop/cart", true],
  ["default/orders", "watch", "*", true],
  ["default/orders", "list", "default/*", true],
  ["default/orders", "list", "*", false],
  ["default/orders", "policy", "default/orders", false],
  ["default/orders", "inspect", "*", false],
  ["reader/a", "inspect", "*", true],
  ["reader/a", "drain", "default/orders", false],
  ["replica/a", "admin", "*", false],
  ["operator/a", "identity", "*", true],
  ["anonymous", "watch", "default/orders", false],
])(
  "in strict mode, the caller's identity decides whether an action is allowed (caller: %s, action: %s, target: %s, allowed: %s)",
  (name, verb, target, is) => {
    expect(verdict(aSecuredControlPlane("strict").plane, name, verb, target).allowed).toBe(is);
  },
);

test("an ID of another trust domain has no role", () => {
  const { guard } = aSecuredControlPlane("strict").plane.access;
  expect(guard.may({ name: "spiffe://other/operator/a", peer: "" }, "list")).toBe(false);
});

test("a permission error names the caller, the missing right and the grant that would fix it", async () => {
  const { plane, apply } = aSecuredControlPlane("strict");
  expect(verdict(plane, "reader/ci", "drain", "shop/cart").reason).toBe(
    'spiffe://weir/reader/ci lacks the right drain on shop/cart: the role reader allows watch, list, inspect on *, and no grant gives more; add {to: [reader/ci], verbs: [drain], on: ["shop/cart"]} to the grants of a Rights resource',
  );
  await apply({ grants: [{ to: ["reader/ci"], verbs: ["drain"], on: ["shop/cart"] }] });
  expect(verdict(plane, "reader/ci", "drain", "shop/cart")).toMatchObject({
    allowed: true,
    reason: "grant 1 of Rights default/main",
  });
  expect(verdict(plane, "reader/ci", "drain", "shop/*").allowed).toBe(false);
  expect(verdict(plane, "reader/ci2", "drain", "shop/cart").allowed).toBe(false);
});

test("only an operator can change a Rights resource, regardless of the mode and the grants", async () => {
  const { apply } = aSecuredControlPlane("permissive");
  await apply({ grants: [{ to: ["reader/*"], verbs: ["policy", "admin"], on: ["*"] }] });
  for (const by of ["anonymous", "reader/a", "default/orders"])
    await expect(apply({}, { by, kind: "rights" })).rejects.toThrow("only the role operator");
  const grants = [{ to: ["reader/a"], verbs: ["identity"], on: ["*"] }];
  await expect(apply({ grants })).rejects.toThrow("must be one of watch");
  await expect(apply({ ports: { dns: "operator/a" } })).rejects.toThrow("must be reader/NAME");
});

test("before `weir init`, any caller may do anything except manage identities and rights", () => {
  const plane = aControlPlane(new FakeClock());
  expect(verdict(plane, "anonymous", "admin", "*").allowed).toBe(true);
  expect(verdict(plane, "operator/a", "identity", "*").reason).toContain("weir init");
  expect(register(plane, "default/orders").instance).not.toHaveProperty("registeredBy");
});

test("a service cannot list the Rights resources of its own namespace", async () => {
  const { plane, apply } = aSecuredControlPlane("strict");
  await apply({});
  const list = (name: string) =>
    plane.access.resources.list(aCaller(name), "", "default", ALL_ITEMS_PAGE);
  expect(list("default/orders").items).toEqual([]);
  expect(list("reader/a").items).toHaveLength(1);
});

test("a caller cannot replace, renew or deregister an instance that another identity registered", async () => {
  const { plane, apply } = aSecuredControlPlane("strict");
  const { registry } = plane.access;
  await apply({ grants: [{ to: ["reader/m"], verbs: ["register", "deregister"], on: ["*"] }] });
  expect(register(plane, "shop/cart,default/orders").instance.registeredBy).toBe(ORDERS);
  const other = { registrationId: "r2" as RegistrationId };
  const belongs = `it belongs to ${ORDERS}`;
  expect(() => register(plane, "reader/m", other)).toThrow(belongs);
  expect(() => registry.renew(aCaller("reader/m"), [aLeaseKey("a")])).toThrow(belongs);
  await expect(registry.deregister(aCaller("reader/m"), aLeaseKey("a"))).rejects.toThrow(belongs);
  register(plane, "reader/m", { id: "m" });
  await expect(registry.undrain(aCaller("default/orders"), aLeaseKey("m"))).rejects.toThrow(
    "belongs",
  );
  expect(register(plane, "default/orders", other).instance.registrationId).toBe("r2");
  expect(await registry.deregister(aCaller("operator/a"), aLeaseKey("a"))).toBe("r2");
});

test("a peer replica counts an instance against the quota of the identity that registered it", async () => {
  const pair = new ReplicaPair();
  const trust = () => ({
    trustDomain: "weir",
    version: 1,
    roots: "",
    mode: "strict" as const,
    revoked: [],
  });
  const start = (replicaId: string) =>
    aControlPlane(pair.clock, { replicaId, trust, cluster: pair.join(replicaId) });
  const [one, two] = [start("one"), start("two")];
  await pair.pass(2_000);
  register(one, "operator/a");
  await pair.pass(1_000);
  expect(two.rights.usage.instancesOf("spiffe://weir/operator/a")).toBe(1);
  expect(() => register(two, "default/orders")).toThrow("it belongs to spiffe://weir/operator/a");
});

test("a service's identity can take over an instance that was registered without an identity", () => {
  const { plane } = aSecuredControlPlane("permissive");
  expect(register(plane, "anonymous").instance.registeredBy).toBeUndefined();
  expect(register(plane, "default/orders").instance.registeredBy).toBe(ORDERS);
  expect(plane.rights.usage.instancesOf(ORDERS)).toBe(1);
});

test("the identity that registered an instance is saved and replicated, but cannot be set by a client", () => {
  const { instance, state, service, id } = register(
    aSecuredControlPlane("strict").plane,
    "default/orders",
  );
  const saved = { instance, firstRegisteredHlc: 1, operatorRevision: 0, isDraining: false };
  expect(decodeRecord(encodeRecord(saved)).instance.registeredBy).toBe(ORDERS);
  const entry = entryFromWire(entryToWire({ service: service.key, id, state }));
  expect(entry.state[0]?.attachment?.instance.registeredBy).toBe(ORDERS);
  expect(instanceFromWire(instanceToWire(instance), "")).not.toHaveProperty("registeredBy");
});

test.each([
  ["10.1.2.3", "192.0.2.7", true],
  ["orders-1", "192.0.2.7", true],
  ["unix", "192.0.2.7", true],
  ["127.0.0.1", "::1", true],
  ["127.0.0.1", "192.0.2.7", false],
  ["::ffff:7f00:1", "192.0.2.7", false],
  ["LocalHost.", "192.0.2.7", false],
  ["0x7f000001", "192.0.2.7", false],
  ["169.254.0.1", "127.0.0.1", false],
  ["fe80::1", "127.0.0.1", false],
])(
  "the default address check judges the host %s registered by a caller at %s (allowed: %s)",
  (host, peer, is) => {
    expect(isHostAllowedByDefault(host, peer)).toBe(is);
  },
);

test("address rules replace the default address restrictions", async () => {
  const allows = compileHostPatterns(["10.1.0.0/16", "*.db.test", "peer"]);
  const hosts = ["10.1.0.9", "a.db.test", "192.0.2.7", "10.2.0.9", "adb.test", "unix"];
  expect(hosts.filter((host) => allows(host, "192.0.2.7"))).toEqual(hosts.slice(0, 3));
  const { plane, apply } = aSecuredControlPlane("strict");
  await apply({ addresses: [{ for: ["service/default/*"], allow: ["10.1.0.0/16"] }] });
  expect(() => register(plane, "default/orders")).toThrow(
    "may not register 127.0.0.1: its address rules allow 10.1.0.0/16",
  );
  register(plane, "default/orders", { address: { kind: "ip", value: "10.1.0.9" } });
});

test("the instance quota limits each identity separately", async () => {
  const { plane, apply } = aSecuredControlPlane("strict");
  await apply({ quotas: [{ for: ["service/*"], instances: 1 }] });
  register(plane, "default/orders");
  register(plane, "default/orders", { weight: 5 });
  expect(() => register(plane, "default/orders", { id: "b" })).toThrow("quota of instances: 1");
  register(plane, "default/cart", { service: "cart" });
  await plane.access.registry.deregister(aCaller("default/orders"), aLeaseKey("a"));
  register(plane, "default/orders", { id: "b" });
});

test("the request quota allows a burst, and then enforces its rate", async () => {
  const { plane, apply, clock } = aSecuredControlPlane("strict");
  await apply({ quotas: [{ for: ["reader/*"], requestsPerSecond: 2 }] });
  const list = (name: string) =>
    plane.access.registry.listServices(aCaller(name), "", ALL_ITEMS_PAGE);
  for (let i = 0; i < 4; i++) list("reader/a");
  expect(() => list("reader/a")).toThrow("quota of requestsPerSecond: 2");
  list("reader/b");
  clock.advance(500);
  list("reader/a");
  expect(() => list("reader/a")).toThrow("quota");
});

test("the audit log records allowed changes and denied requests", async () => {
  const { plane, apply, audit, clock } = aSecuredControlPlane("strict");
  await apply({ grants: [{ to: ["caller/a-secret-name"], verbs: ["list"], on: ["*"] }] });
  register(plane, "default/orders");
  for (let i = 0; i < 3; i++) expect(() => register(plane, "default/cart")).toThrow();
  await plane.access.registry.evict(aCaller("operator/a"), aLeaseKey("a"));
  clock.advance(61_000);
  expect(audit).toMatchObject([
    { audit: "allowed", identity: "spiffe://weir/operator/a", action: "apply Rights default/main" },
    { audit: "refused", verb: "register", target: "default/orders", holder: "token.key" },
    { audit: "allowed", action: "evict a", rule: "the role operator", peer: "127.0.0.1:1" },
    { audit: "refused", count: 2 },
  ]);
  expect(JSON.stringify(audit)).not.toContain("secret");
});
