import { expect, test } from "vitest";
import {
  AcmeFixture,
  FakeHostStore,
  SHOP_HOST,
} from "../../../../../test/support/identity/acme-fixture.ts";
import { selectHostsToOrder } from "./core/hosts.ts";
import { orderBackoffMs } from "./core/turns.ts";

const YEAR_MS = 365 * 86_400_000;

async function twoGateways(fixture = new AcmeFixture()) {
  const [a, b] = [fixture.gateway(), fixture.gateway()];
  await fixture.pass(20);
  return { fixture, a, b };
}

test("gateways that start together order each host once, and all have the certificates", async () => {
  const fixture = new AcmeFixture();
  fixture.hosts = Array.from({ length: 12 }, (_, i) => `h${i}.example.com`);
  const all = [fixture.gateway(), fixture.gateway(), fixture.gateway()];
  await fixture.pass(40);
  expect(fixture.orders.map(({ host }) => host).sort()).toEqual(fixture.hosts.toSorted());
  const certs = fixture.orders.map(({ cert }) => cert).sort();
  expect(all.map((one) => one.certs())).toEqual([certs, certs, certs]);
  expect(all.flatMap(({ manager }) => manager.issued.challenges)).toEqual([]);
});

test.each([0, YEAR_MS, -YEAR_MS])(
  "a certificate is renewed once, with a third of its lifetime left, if the local clock is off by %d ms",
  async (skewMs) => {
    const fixture = new AcmeFixture();
    const all = [fixture.gateway({ skewMs }), fixture.gateway({ skewMs })];
    await fixture.pass(395);
    expect(fixture.orders).toHaveLength(1);
    await fixture.pass(35);
    expect(fixture.orders).toHaveLength(2);
    expect(all.flatMap((one) => one.certs())).toEqual(Array(2).fill(fixture.orders[1]?.cert));
  },
);

test("a gateway that has lost its disk is not ready until it receives the certificate from a peer", async () => {
  const { fixture, a, b } = await twoGateways();
  b.kill();
  const again = fixture.gateway();
  await fixture.pass(10, () => again.manager.whyNotReady().length === 0);
  expect([again.manager.whyNotReady(), again.certs()]).toEqual([[], a.certs()]);
  expect([fixture.orders.length, again.disk.hosts()]).toEqual([1, [SHOP_HOST]]);
});

test("a restarted gateway serves its saved certificate while the CA and control plane are down", async () => {
  const { fixture, a } = await twoGateways();
  await a.stop();
  [fixture.isControlPlaneAway, fixture.outage] = [true, { kind: "away", problem: "refused" }];
  fixture.hosts = [SHOP_HOST, "new.example.com"];
  const again = fixture.gateway({ disk: a.disk });
  expect(again.certs()).toEqual(a.certs());
  await fixture.pass(6);
  expect(again.manager.whyNotReady()).toEqual([]);
});

test("a gateway that is killed just after the CA issues a certificate downloads the certificate on restart", async () => {
  const fixture = new AcmeFixture();
  const [a, b] = [fixture.gateway(), fixture.gateway()];
  fixture.onIssued = () => a.kill();
  await fixture.pass(20, () => fixture.issuedCount === 1);
  await fixture.pass(5);
  expect(a.certs()).toEqual([]);
  const again = fixture.gateway({ disk: a.disk });
  await fixture.pass(30);
  expect(fixture.orders).toHaveLength(1);
  expect([...again.certs(), ...b.certs()]).toEqual(Array(2).fill(fixture.orders[0]?.cert));
});

test("a restarted gateway serves the challenge of its saved order from the start", async () => {
  const [disk, challenge] = [new FakeHostStore(), { token: "t", answer: "t.account" }];
  await disk.write({
    host: SHOP_HOST,
    order: { directory: "first", url: "0", key: "k", challenge },
  });
  expect(new AcmeFixture().gateway({ disk }).manager.issued.challenges).toEqual([challenge]);
});

test("if a gateway dies with an open order, another gateway orders the certificate", async () => {
  const fixture = new AcmeFixture();
  const [a, b] = [fixture.gateway(), fixture.gateway()];
  await fixture.pass(20, () => fixture.orders.length === 1);
  a.kill();
  await fixture.pass(30);
  expect([fixture.issuedCount, b.certs()]).toEqual([1, [fixture.orders[1]?.cert]]);
});

test("a gateway that cannot reach the CA lets another gateway order the certificate", async () => {
  const fixture = new AcmeFixture();
  const [a] = [fixture.gateway({ hasEgress: false }), fixture.gateway()];
  await fixture.pass(20);
  expect(a.certs()).toEqual([fixture.orders[0]?.cert]);
});

test("a host that fails validation is retried with backoff, without blocking other hosts", async () => {
  const fixture = new AcmeFixture();
  fixture.hosts = ["lost.example.com", SHOP_HOST];
  fixture.misdirected.add("lost.example.com");
  const { a, b } = await twoGateways(fixture);
  const attempts = () => fixture.orders.filter(({ host }) => host !== SHOP_HOST).length;
  expect([attempts(), b.certs().length]).toEqual([1, 1]);
  expect(a.manager.states()[0]).toMatchObject({ expiresAtMs: 0, problem: "the validation failed" });
  await fixture.pass(70);
  expect(attempts()).toBe(2);
  await Promise.all([a.stop(), b.stop()]);
  // Gateway b, which failed last, restarts with an empty disk.
  const again = fixture.gateway({ disk: a.disk });
  fixture.gateway();
  await fixture.pass(120);
  expect(attempts()).toBe(2);
  fixture.misdirected.clear();
  again.manager.retryFailedOrders();
  await fixture.pass(15);
  expect([attempts(), again.certs().length]).toEqual([3, 2]);
});

test("all gateways obey the CA's rate limit until it ends, even after a reload", async () => {
  const fixture = new AcmeFixture();
  fixture.refusal = { kind: "limited", problem: "too many", retryAfterMs: 200_000 };
  const { a, b } = await twoGateways(fixture);
  fixture.refusal = undefined;
  for (const { manager } of [a, b]) manager.retryFailedOrders();
  await fixture.pass(175);
  expect(fixture.orders).toHaveLength(0);
  await fixture.pass(30);
  expect(fixture.orders).toHaveLength(1);
});

test("a certificate stays in use during a CA outage, and is renewed afterwards", async () => {
  const { fixture, a } = await twoGateways();
  const first = a.certs();
  fixture.outage = { kind: "away", problem: "connection refused" };
  await fixture.pass(500);
  expect([a.certs(), a.manager.states()[0]?.problem]).toEqual([first, "connection refused"]);
  fixture.outage = undefined;
  await fixture.pass(100);
  expect(a.certs()).toEqual([fixture.orders[1]?.cert]);
});

test("without a control plane, a gateway orders only missing or overdue certificates", async () => {
  const fixture = new AcmeFixture();
  fixture.isControlPlaneAway = true;
  const { manager } = fixture.gateway();
  await fixture.pass(55);
  expect([fixture.orders.length, manager.whyNotReady().length]).toEqual([0, 1]);
  await fixture.pass(495);
  expect([fixture.issuedCount, manager.whyNotReady().length]).toEqual([1, 0]);
  await fixture.pass(30);
  expect(fixture.issuedCount).toBe(2);
});

test("a host that is removed from a Route and added again reuses its unexpired certificate", async () => {
  const { fixture, a } = await twoGateways();
  fixture.hosts = ["new.example.com"];
  await fixture.pass(20);
  expect(a.manager.states().map(({ name }) => name)).toEqual(["acme:new.example.com"]);
  fixture.hosts = [SHOP_HOST];
  await fixture.pass(20);
  expect(fixture.orders.map(({ host }) => host)).toEqual([SHOP_HOST, "new.example.com"]);
  await fixture.pass(600);
  expect(a.disk.hosts()).toEqual([SHOP_HOST]);
});

test("after a change of CA, the old certificate is served until the new CA issues one", async () => {
  const fixture = new AcmeFixture();
  const a = fixture.gateway();
  await fixture.pass(20);
  await a.stop();
  const again = fixture.gateway({ disk: a.disk, directory: "second" });
  expect(again.certs()).toEqual(a.certs());
  await fixture.pass(20);
  expect(again.certs()).toEqual([expect.stringContaining("second")]);
});

test("a full disk causes no extra order, and the certificate is saved once there is space", async () => {
  const [fixture, disk] = [new AcmeFixture(), new FakeHostStore()];
  disk.isFull = true;
  const a = fixture.gateway({ disk });
  await fixture.pass(60);
  disk.isFull = false;
  await fixture.pass(40);
  expect(fixture.orders).toHaveLength(1);
  expect([disk.read(SHOP_HOST)?.certificate?.cert]).toEqual(a.certs());
});

test("a gateway does not order in a loop if new certificates are immediately due for renewal", async () => {
  const fixture = new AcmeFixture();
  fixture.lifeMs = 0;
  await twoGateways(fixture);
  await fixture.pass(200);
  expect(fixture.orders).toHaveLength(2);
});

test("a gateway orders no certificate for a host that has a certificate file or that ACME cannot validate", async () => {
  const fixture = new AcmeFixture();
  fixture.hosts = ["*.example.com", "*.example.org", "192.0.2.1", SHOP_HOST];
  const { manager } = fixture.gateway({ files: ["*.example.org", SHOP_HOST] });
  await fixture.pass(20);
  expect(fixture.orders).toEqual([]);
  expect(manager.states().map(({ problem }) => problem.split(";")[0])).toEqual([
    "HTTP-01 cannot prove a wildcard",
    "it is no DNS name",
  ]);
  const many = Array.from({ length: 251 }, (_, i) => `h${i}.example.com`);
  expect(selectHostsToOrder(many, (host) => host === many[250]).refused).toEqual([
    { host: many[249], problem: expect.stringContaining("250 hosts at most") },
  ]);
});

test("the backoff after rejected certificate orders allows at most five orders per hour, and every delay is capped", () => {
  const minutes = [1, 2, 3, 4, 5, 5_000].map((count) => orderBackoffMs("refused", count) / 60_000);
  expect(minutes).toEqual([1, 3, 9, 27, 81, 360]);
  expect(orderBackoffMs("limited", 1, YEAR_MS)).toBe(48 * 3_600_000);
});
