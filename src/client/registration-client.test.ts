import { expect, test } from "vitest";
import { streamEnd } from "../../test/support/client/fake-streams.ts";
import {
  aLocalInstance,
  aRegistrationClient,
  sentRegistrations,
} from "../../test/support/client/registration-client.ts";

const KEY = "default/orders/orders-1";

test("the client registers once the server accepts the session, and then sends heartbeats", () => {
  const { clock, source, client } = aRegistrationClient();
  expect(source.last.batches).toEqual([]);
  source.last.welcome();
  expect(sentRegistrations(source)).toEqual([
    { id: "orders-1", process: "p1", generation: 1, health: "healthy", token: "" },
  ]);
  source.last.accept();
  expect(client.views()).toMatchObject([{ key: KEY, status: "registered", generation: 1 }]);
  clock.advance(4_999);
  expect(source.last.beats).toBe(0);
  clock.advance(1);
  expect(source.last.beats).toBe(1);
});

test("the shortest lease sets the heartbeat interval", () => {
  const { clock, source } = aRegistrationClient();
  source.last.welcome();
  source.last.accept("token", 1_000);
  clock.advance(3_000);
  expect(source.last.beats).toBe(3);
});

test("after a lost session, the client registers the same process again with its lease token", () => {
  const { clock, source } = aRegistrationClient();
  source.last.welcome();
  source.last.accept("proof");
  source.last.listener.end(streamEnd(14));
  clock.advance(1_000);
  expect(source.sessions).toHaveLength(2);
  source.last.welcome();
  expect(sentRegistrations(source)).toMatchObject([
    { process: "p1", generation: 2, token: "proof" },
  ]);
});

test("the client leaves a silent server before its lease can expire", () => {
  const { clock, source } = aRegistrationClient();
  source.last.welcome();
  source.last.accept();
  clock.advance(9_999);
  source.last.listener.beat();
  clock.advance(9_999);
  expect(source.sessions).toHaveLength(1);
  clock.advance(1_000);
  expect(source.sessions).toHaveLength(2);
});

test("an instance with a health check is registered only after its first probe result", () => {
  const { source, client } = aRegistrationClient([aLocalInstance("orders-1", true)]);
  source.last.welcome();
  expect(source.last.batches).toEqual([]);
  client.healthChanged(KEY, "unhealthy", "connection refused");
  expect(sentRegistrations(source)).toMatchObject([{ health: "unhealthy", generation: 1 }]);
  client.healthChanged(KEY, "healthy", "");
  expect(source.last.healths).toEqual([
    {
      lease: {
        namespace: "default",
        service: "orders",
        instanceId: "orders-1",
        registrationId: "p1",
      },
      health: "healthy",
    },
  ]);
});

test.each(["superseded", "evicted"] as const)(
  "an instance that is %s is not re-registered when a new session opens",
  (kind) => {
    const { clock, log, source, client } = aRegistrationClient([
      aLocalInstance("orders-1"),
      aLocalInstance("orders-2"),
    ]);
    source.last.welcome();
    source.last.accept();
    const lease = {
      namespace: "default",
      service: "orders",
      instanceId: "orders-1",
      registrationId: "p1",
    };
    source.last.listener.notice({ lease, kind, detail: "p9 at 10.0.0.9 holds it" });
    expect(client.views()).toMatchObject([
      { status: kind, detail: "p9 at 10.0.0.9 holds it" },
      { status: "registered" },
    ]);
    expect(log.linesWith("error:")).toHaveLength(1);
    source.last.listener.end(streamEnd(14));
    clock.advance(1_000);
    source.last.welcome();
    expect(sentRegistrations(source).map(({ id }) => id)).toEqual(["orders-2"]);
  },
);

test("the client registers an instance again when the server reports that its lease ran out", () => {
  const { source } = aRegistrationClient();
  source.last.welcome();
  source.last.accept();
  const lease = {
    namespace: "default",
    service: "orders",
    instanceId: "orders-1",
    registrationId: "p1",
  };
  source.last.listener.notice({ lease, kind: "reattach", detail: "the lease ran out" });
  expect(sentRegistrations(source).map(({ generation }) => generation)).toEqual([1, 2]);
});

test.each([
  { code: 10, reason: "SUPERSEDED", status: "superseded", retryMs: 5_000 },
  { code: 10, reason: "EVICTED", status: "evicted", retryMs: undefined },
  { code: 3, reason: "INVALID_ARGUMENT", status: "refused", retryMs: 60_000 },
  { code: 8, reason: "LIMIT_REACHED", status: "away", retryMs: 5_000 },
])(
  "a registration rejected with $reason gets the status $status, and is retried after $retryMs ms",
  ({ code, reason, status, retryMs }) => {
    const { clock, source, client, log } = aRegistrationClient();
    source.last.welcome();
    source.last.listener.registered(1, [{ kind: "refused", code, reason, message: "no" }]);
    expect(client.views()).toMatchObject([{ status, detail: "no" }]);
    expect(log.linesWith("error:")).toHaveLength(1);
    for (let elapsedMs = 0; elapsedMs < (retryMs ?? 120_000) - 1_000; elapsedMs += 1_000) {
      clock.advance(1_000);
      source.last.listener.beat();
    }
    expect(sentRegistrations(source)).toHaveLength(1);
    clock.advance(1_000);
    expect(sentRegistrations(source)).toHaveLength(retryMs === undefined ? 1 : 2);
  },
);

test("a superseded instance uses the new registration id that the server assigns", async () => {
  const { clock, source, client, log } = aRegistrationClient();
  source.last.welcome();
  const message = "another process holds it";
  source.last.listener.registered(1, [
    { kind: "refused", code: 10, reason: "SUPERSEDED", message },
  ]);
  clock.advance(5_000);
  source.last.listener.registered(2, [
    { kind: "refused", code: 10, reason: "SUPERSEDED", message },
  ]);
  expect(log.linesWith("error:")).toHaveLength(1);
  clock.advance(5_000);
  const accepted = { registrationId: "next", generation: 3, leaseToken: new Uint8Array() };
  source.last.listener.registered(3, [{ kind: "accepted", ...accepted, renewIntervalMs: 5_000 }]);
  expect(client.views()).toMatchObject([{ status: "registered", registrationId: "next" }]);
  void client.remove(client.views()[0]?.key ?? "");
  expect(source.last.deregistered).toMatchObject([{ registrationId: "next" }]);
});

test("a superseded instance that is removed during a retry is deregistered if the server accepts the retry", () => {
  const { clock, source, client } = aRegistrationClient();
  source.last.welcome();
  const refused = { kind: "refused", code: 10, reason: "SUPERSEDED", message: "held" } as const;
  source.last.listener.registered(1, [refused]);
  clock.advance(5_000);
  void client.remove(KEY);
  expect(source.last.deregistered).toEqual([]);
  const accepted = { registrationId: "next", generation: 2, leaseToken: new Uint8Array() };
  source.last.listener.registered(2, [{ kind: "accepted", ...accepted, renewIntervalMs: 5_000 }]);
  expect(source.last.deregistered).toMatchObject([{ registrationId: "next" }]);
});

test("each superseded instance retries within 5 s, even if another instance is superseded meanwhile", () => {
  const { clock, source } = aRegistrationClient([
    aLocalInstance("orders-1"),
    aLocalInstance("orders-2"),
  ]);
  source.last.welcome();
  source.last.accept();
  const supersede = (instanceId: string, registrationId: string): void => {
    const lease = { namespace: "default", service: "orders", instanceId, registrationId };
    source.last.listener.notice({ lease, kind: "superseded", detail: "held" });
  };
  supersede("orders-1", "p1");
  clock.advance(3_000);
  supersede("orders-2", "p2");
  clock.advance(2_000);
  expect(sentRegistrations(source).slice(2)).toMatchObject([
    { id: "orders-1" },
    { id: "orders-2" },
  ]);
});

test("the registration client opens no session while it has no instances", () => {
  expect(aRegistrationClient([]).source.sessions).toEqual([]);
});

test("the client splits 2,500 registrations into three batches", () => {
  const { source } = aRegistrationClient(
    Array.from({ length: 2_500 }, (_, i) => aLocalInstance(`orders-${i}`)),
  );
  source.last.welcome();
  expect(source.last.batches.map(({ registrations }) => registrations.length)).toEqual([
    1_000, 1_000, 500,
  ]);
  expect(new Set(sentRegistrations(source).map(({ process }) => process)).size).toBe(2_500);
});

test("an instance added later is registered in the open session", () => {
  const { source, client, changes } = aRegistrationClient([]);
  expect(source.sessions).toHaveLength(0);
  client.add(aLocalInstance("late"));
  source.last.welcome();
  source.last.accept();
  client.add(aLocalInstance("later"));
  source.last.accept();
  expect(sentRegistrations(source).map(({ id }) => id)).toEqual(["late", "later"]);
  expect(changes).toEqual(["late sent", "late registered", "later sent", "later registered"]);
});

test("the client remembers that an instance has reached all replicas, even during a later outage", () => {
  const { clock, source, client } = aRegistrationClient();
  const isAnnounced = () => client.views()[0]?.isAnnounced;
  source.last.welcome();
  source.last.accept("token", 5_000, true);
  clock.advance(0);
  source.last.listener.beat(true);
  clock.advance(200);
  expect([source.last.beats, isAnnounced()]).toEqual([2, false]);
  source.last.listener.beat(false);
  expect(isAnnounced()).toBe(true);
  source.last.listener.end(streamEnd(14));
  clock.advance(1_000);
  source.last.welcome();
  source.last.accept("token", 5_000, true);
  expect(isAnnounced()).toBe(true);
});

test("only a heartbeat sent after an instance became healthy confirms that all replicas know this", () => {
  const { clock, source, client } = aRegistrationClient([aLocalInstance("orders-1", true)]);
  source.last.welcome();
  client.healthChanged(KEY, "unhealthy", "starting");
  source.last.accept();
  clock.advance(5_000);
  client.healthChanged(KEY, "healthy", "");
  source.last.listener.beat(false);
  expect(client.views()).toMatchObject([{ isAnnounced: false }]);
  clock.advance(0);
  source.last.listener.beat(false);
  expect(client.views()).toMatchObject([{ isAnnounced: true }]);
});

test("a resent registration includes the time since its first unanswered attempt", () => {
  const { clock, source } = aRegistrationClient();
  source.last.welcome();
  source.last.listener.end(streamEnd(14));
  clock.advance(1_000);
  source.last.welcome();
  expect(source.last.batches[0]?.registrations).toMatchObject([{ unansweredMs: 1_000 }]);
});

test("removing an instance whose new process has not registered yet deregisters the previous process", () => {
  const { source, client } = aRegistrationClient();
  source.last.welcome();
  source.last.accept();
  const target = { kind: "tcp", host: "127.0.0.1", port: 1 } as const;
  const probe = { target, intervalMs: 1_000, timeoutMs: 1_000, thresholds: { rise: 1, fall: 1 } };
  client.add({ ...aLocalInstance("orders-1"), probe });
  void client.remove(KEY);
  expect(source.last.deregistered).toMatchObject([{ registrationId: "p1" }]);
});
