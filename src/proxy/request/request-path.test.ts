import { expect, test } from "vitest";
import { FakeClock } from "../../../test/support/determinism/fake-clock.ts";
import { seededRandom } from "../../../test/support/determinism/seeded-random.ts";
import { waitUntil } from "../../../test/support/harness/wait-until.ts";
import { endpointAtPort } from "../../../test/support/proxy/proxy.ts";
import { routeTable } from "../../routing/core/match.ts";
import type { AttemptTarget } from "../../shared/core/attempt-target.ts";
import { serviceKey } from "../../shared/core/names.ts";
import type { AttemptEndReason } from "../core/outcome.ts";
import type {
  AttemptLimits,
  AttemptListener,
  DirectResponse,
  Exchange,
  RoutedPath,
} from "../exchange.ts";
import { ReachabilityMonitor } from "../health/reachability.ts";
import { AccessLog } from "../telemetry/access-log.ts";
import { TrafficReporter } from "../telemetry/traffic-reporter.ts";
import { type ServiceSettings, UpstreamService } from "../upstream/upstream-service.ts";
import { TrustedProxies } from "./client-address.ts";
import { createGatewayEdge } from "./edge-path.ts";
import { OutsideHosts } from "./outside-hosts.ts";
import { type OutboundHandlerOptions, OutboundRequestHandler } from "./request-path.ts";

const SETTINGS: ServiceSettings = {
  policy: "round_robin",
  connectTimeoutMs: 100,
  requestTimeoutMs: 1_000,
  idleTimeoutMs: 1_000,
  retryAttempts: 2,
  maxConnectionsPerEndpoint: 4,
};

/** A prober that always fails, so ejected endpoints stay ejected. */
const DEAD = { probe: async () => ({ ok: false, detail: "no answer" }) };

/** Ends each attempt with the next scripted result, and repeats the last result. */
class ScriptedExchange implements Exchange {
  readonly traffic = "http";
  host = "orders.weir";
  readonly path = "/x";
  clientAddress = "10.0.0.1";
  headers: Readonly<Record<string, string>> = {};
  canReplay = true;
  readonly bytesRelayed = 0;
  readonly isUploaded = undefined;
  readonly hasLength = false;
  readonly method: string;
  readonly targets: string[] = [];
  readonly timeouts: number[] = [];
  rejected: { status: number; reason: string; message: string } | undefined;
  onAttempt = (): void => {};
  readonly #ends: readonly AttemptEndReason[];

  constructor(ends: readonly AttemptEndReason[], method = "GET") {
    this.#ends = ends;
    this.method = method;
  }

  addHeader(): void {}
  copy(): void {}
  limitBody = () => true;
  respond = ({ status, reason, message }: DirectResponse) => this.reject(status, reason, message);

  attempt(
    target: AttemptTarget,
    _limits: AttemptLimits,
    _route: RoutedPath,
    timeoutMs: number,
    listener: AttemptListener,
  ): void {
    const end = this.#ends[this.targets.length] ?? this.#ends.at(-1) ?? "responded";
    this.targets.push(target.key);
    this.timeouts.push(timeoutMs);
    this.onAttempt();
    listener.attemptEnded(end, end === "responded" ? 200 : 0, end === "responded" ? "" : "why");
  }

  header(name: string): string {
    return this.headers[name] ?? "";
  }

  reject(status: number, reason: string, message: string): void {
    this.rejected = { status, reason, message };
  }
}

function pathTo(endpointCount: number, settings: Partial<ServiceSettings> = {}) {
  const service = new UpstreamService(serviceKey("default", "orders"), {
    ...SETTINGS,
    ...settings,
  });
  service.update(Array.from({ length: endpointCount }, (_, i) => endpointAtPort(`o-${i}`, 80 + i)));
  const clock = new FakeClock();
  const build = (options: Partial<OutboundHandlerOptions> = {}) =>
    new OutboundRequestHandler({
      clock,
      random: seededRandom(1),
      table: { lookup: () => service, waitFor: async () => service },
      routes: routeTable("default", []),
      accessLog: new AccessLog({ debug() {}, info() {}, warn() {}, error() {} }),
      ejections: new ReachabilityMonitor({
        clock,
        random: seededRandom(1),
        prober: DEAD,
        retirePool: () => undefined,
      }),
      ...options,
    });
  return { service, clock, build, path: build() };
}

test.each<{
  ends: AttemptEndReason[];
  method: string;
  attempts: number;
  status: number | undefined;
}>([
  { ends: ["responded"], method: "GET", attempts: 1, status: undefined },
  { ends: ["connect-failed", "responded"], method: "POST", attempts: 2, status: undefined },
  { ends: ["connect-failed"], method: "POST", attempts: 4, status: 502 },
  { ends: ["pool-full", "responded"], method: "POST", attempts: 2, status: undefined },
  { ends: ["pool-full"], method: "POST", attempts: 3, status: 503 },
  { ends: ["client-invalid"], method: "POST", attempts: 1, status: 400 },
  { ends: ["reset", "responded"], method: "GET", attempts: 2, status: undefined },
  { ends: ["reset", "responded"], method: "DELETE", attempts: 2, status: undefined },
  { ends: ["reset"], method: "POST", attempts: 1, status: 502 },
  { ends: ["timed-out"], method: "GET", attempts: 1, status: 504 },
  { ends: ["protocol-error"], method: "GET", attempts: 1, status: 502 },
  { ends: ["client-slow"], method: "POST", attempts: 1, status: 400 },
  { ends: ["client-slow"], method: "PUT", attempts: 1, status: 408 },
  { ends: ["client-gone"], method: "GET", attempts: 1, status: undefined },
  { ends: ["truncated"], method: "GET", attempts: 1, status: undefined },
])(
  "a $method request whose attempts end with $ends is sent $attempts times (error status: $status)",
  (expected) => {
    const { path, service } = pathTo(4);
    const exchange = new ScriptedExchange(expected.ends, expected.method);
    path.handle(exchange);
    expect(exchange.targets).toHaveLength(expected.attempts);
    expect(new Set(exchange.targets).size).toBe(expected.attempts);
    expect(exchange.rejected?.status).toBe(expected.status);
    expect(service.stats.inFlight).toBe(0);
    expect(path.inFlight).toBe(0);
  },
);

test("a service with 0 retries gets one attempt", () => {
  const { path } = pathTo(3, { retryAttempts: 0 });
  const exchange = new ScriptedExchange(["connect-failed"]);
  path.handle(exchange);
  expect(exchange.targets).toHaveLength(1);
});

test("a request whose body cannot be replayed is not retried", () => {
  const { path } = pathTo(3);
  const exchange = new ScriptedExchange(["connect-failed"], "PUT");
  exchange.canReplay = false;
  path.handle(exchange);
  expect(exchange.targets).toHaveLength(1);
});

test("all attempts of a request share one deadline", () => {
  const { path, clock } = pathTo(4);
  const exchange = new ScriptedExchange(["connect-failed"]);
  exchange.onAttempt = () => clock.advance(600);
  path.handle(exchange);
  expect(exchange.timeouts).toEqual([1_000, 400]);
});

test("retries stop when the retry budget is exhausted", () => {
  const retryBudget = { percent: 50, minPerSecond: 0, ttlMs: 10_000 };
  const { path, service } = pathTo(4, { retryBudget });
  for (let i = 0; i < 10; i++) path.handle(new ScriptedExchange(["reset"]));
  // Each of the ten requests adds half a retry to the budget.
  expect(service.stats.retries).toBe(5);
  expect(service.stats.retriesRefused).toBeGreaterThan(0);
});

test("a retry after a failed connect does not use the retry budget", () => {
  const retryBudget = { percent: 0, minPerSecond: 0, ttlMs: 10_000 };
  const { path, service } = pathTo(4, { retryBudget });
  path.handle(new ScriptedExchange(["connect-failed", "responded"]));
  expect(service.stats.retries).toBe(1);
  expect(service.stats.retriesRefused).toBe(0);
});

test("a failed attempt that a retry hides is reported once, with its cause", () => {
  const { path, service } = pathTo(3);
  const reporter = new TrafficReporter();
  const retried = () =>
    reporter
      .take([service], [])
      .flatMap(({ endpoints }) => endpoints.flatMap((one) => one.retried ?? []));
  path.handle(new ScriptedExchange(["reset", "responded"]));
  expect(retried()).toEqual([{ outcome: "no_response", cause: "reset", count: 1 }]);
  for (let i = 0; i < 3; i++) path.handle(new ScriptedExchange(["responded"]));
  expect(retried()).toEqual([]);
});

test("a request to a service without endpoints gets a 503 that names the service", () => {
  const { path, service } = pathTo(0);
  const exchange = new ScriptedExchange([]);
  path.handle(exchange);
  expect(exchange.rejected).toMatchObject({ status: 503, reason: "UH" });
  expect(exchange.rejected?.message).toContain("default/orders");
  expect(service.stats.unavailable).toBe(1);
});

test("a request for an unknown port name gets a 503 that lists the existing ports", () => {
  const { path } = pathTo(1, { port: "grpc" });
  const exchange = new ScriptedExchange([]);
  path.handle(exchange);
  expect(exchange.rejected?.message).toContain('no port "grpc", only: http');
});

test("a request waits for the service lookup, and gets a 503 if the lookup times out", async () => {
  const { build, service } = pathTo(1);
  const known = new ScriptedExchange(["responded"]);
  const never = new ScriptedExchange(["responded"]);
  build({ table: { lookup: () => undefined, waitFor: async () => service } }).handle(known);
  build({ table: { lookup: () => undefined, waitFor: async () => undefined } }).handle(never);
  await waitUntil(() => expect(known.targets.length).toBe(1));
  await waitUntil(() => expect(never.rejected).toMatchObject({ status: 503, reason: "NR" }));
  expect(never.targets).toHaveLength(0);
});

test.each([
  { hashOn: "ip", trusted: [], differs: false },
  { hashOn: "ip", trusted: ["10.0.0.0/8"], differs: true },
  { hashOn: "header:X-User", trusted: [], differs: true },
  { hashOn: "cookie:session", trusted: [], differs: true },
  { hashOn: "cookie:other", trusted: [], differs: true },
])(
  "source_hash on $hashOn spreads clients only if it can tell them apart (trusted proxies: $trusted, spread: $differs)",
  (expected) => {
    const { build } = pathTo(16, { policy: "source_hash", hashOn: expected.hashOn });
    const path = build({ trustedProxies: new TrustedProxies(expected.trusted) });
    const targets = Array.from({ length: 20 }, (_, i) => {
      const exchange = new ScriptedExchange(["responded"]);
      exchange.headers = {
        "x-forwarded-for": `192.0.2.${i}`,
        "x-user": `user-${i}`,
        cookie: `theme=dark; session=${i}`,
      };
      path.handle(exchange);
      return exchange.targets[0];
    });
    expect(new Set(targets).size > 1).toBe(expected.differs);
  },
);

test("source_hash uses the machine's address for a loopback caller", () => {
  const path = pathTo(16, { policy: "source_hash" }).build({});
  const targetOf = (clientAddress: string) => {
    const exchange = Object.assign(new ScriptedExchange(["responded"]), { clientAddress });
    path.handle(exchange);
    return exchange.targets[0];
  };
  for (const machine of ["10.0.0.1", "10.0.0.2", "10.0.0.3"]) {
    path.keys.machineAddress = machine;
    expect(["127.0.0.1", "::1", ""].map(targetOf)).toEqual(Array(3).fill(targetOf(machine)));
  }
});

/** An exchange whose attempts never end. */
class HangingExchange extends ScriptedExchange {
  override attempt(target: AttemptTarget): void {
    this.targets.push(target.key);
  }
}

test("a hanging service uses at most half of the agent's in-flight limit, so that other services stay reachable", () => {
  const hanging = new UpstreamService(serviceKey("default", "hangs"), SETTINGS);
  const healthy = new UpstreamService(serviceKey("default", "orders"), SETTINGS);
  for (const service of [hanging, healthy]) service.update([endpointAtPort("o-1", 80)]);
  const { build } = pathTo(1);
  const lookup = (_namespace: string, name: string) => (name === "hangs" ? hanging : healthy);
  const path = build({ maxInFlight: 100, table: { lookup, waitFor: async () => undefined } });
  const exchanges = Array.from({ length: 200 }, () => {
    const exchange = new HangingExchange([]);
    exchange.host = "hangs.weir";
    path.handle(exchange);
    return exchange;
  });
  expect(exchanges.filter(({ targets }) => targets.length === 1)).toHaveLength(50);
  expect(exchanges.at(-1)?.rejected).toMatchObject({ status: 503, reason: "UO" });
  const other = new ScriptedExchange(["responded"]);
  path.handle(other);
  expect(other.targets).toHaveLength(1);
  expect(path.inFlight).toBe(50);
});

test("an endpoint that answers no requests is probed, and ejected if the probe fails", async () => {
  const { path, service, clock } = pathTo(2);
  const hanging = new HangingExchange([]);
  path.handle(hanging);
  const silent = hanging.targets[0];
  const targetsOf = (count: number) =>
    Array.from({ length: count }, () => {
      const exchange = new HangingExchange([]);
      path.handle(exchange);
      return exchange.targets[0];
    });
  clock.advance(2_000);
  expect(targetsOf(2)).toContain(silent);
  expect(service.stats.ejections).toBe(0);
  clock.advance(1);
  expect(targetsOf(2)).toContain(silent);
  await waitUntil(() => expect(service.stats.ejections).toBe(1));
  expect(targetsOf(4)).not.toContain(silent);
});

test.each([
  {
    client: "a local program",
    clientAddress: "127.0.0.1",
    isForAnyHost: true,
    isPassedOn: true,
  },
  { client: "another machine", clientAddress: "10.0.0.1", isForAnyHost: true, isPassedOn: false },
  {
    client: "a client that takes the agent for the host itself",
    clientAddress: "127.0.0.1",
    isForAnyHost: false,
    isPassedOn: false,
  },
])(
  "a request from $client to a host outside the mesh is forwarded only if allowed (forwarded: $isPassedOn)",
  ({ isPassedOn, ...client }) => {
    const outside = new OutsideHosts();
    const path = pathTo(1).build({ outside });
    const exchange = new ScriptedExchange(["responded"]);
    Object.assign(exchange, client, { host: "example.com:8080" });
    path.handle(exchange);
    expect(exchange.targets).toEqual(isPassedOn ? ["outside//example.com:8080/outside"] : []);
    expect(exchange.rejected?.reason).toBe(isPassedOn ? undefined : "NR");
    expect(outside.counter.read()).toEqual(
      isPassedOn ? [{ host: "example.com:8080", forwarded: 1, refused: 0 }] : [],
    );
    expect(path.inFlight).toBe(0);
  },
);

test("a call that Kubernetes has not accepted goes through the mesh once its Service has an instance", () => {
  const exchange = new ScriptedExchange(["connect-failed", "connect-failed", "responded"]);
  const undeclared = {
    isService: () => exchange.targets.length > 1,
    mayJoin: () => true,
    serviceOf: (service: string) => ({ namespace: "default", service }),
  } as never;
  const { build, clock } = pathTo(1);
  const path = build({ outside: new OutsideHosts(), undeclared });
  Object.assign(exchange, { host: "orders", clientAddress: "127.0.0.1", isForAnyHost: true });
  exchange.onAttempt = () => clock.advance(exchange.targets.length < 3 ? 900 : 0);
  path.handle(exchange);
  expect(exchange.targets.map((key) => key.split("/")[0])).toEqual([
    "outside",
    "outside",
    "default",
  ]);
  expect([exchange.rejected, path.inFlight]).toEqual([undefined, 0]);
});

test("a call to a name that nothing has decided is sent nowhere", () => {
  const undeclared = { isService: () => "unknown" } as never;
  const exchange = new ScriptedExchange(["responded"]);
  Object.assign(exchange, { host: "cart", clientAddress: "127.0.0.1", isForAnyHost: true });
  const path = pathTo(1).build({ outside: new OutsideHosts(), undeclared });
  path.handle(exchange);
  expect([exchange.targets, exchange.rejected?.status, path.inFlight]).toEqual([[], 503, 0]);
});

test("a request in a tunnel to a Service that has left the mesh goes to that Service through Kubernetes", () => {
  const undeclared = { hasLeft: () => true, mayJoin: () => false } as never;
  const exchange = Object.assign(new ScriptedExchange(["responded"]), {
    clientAddress: "127.0.0.1",
  });
  pathTo(0).build({ outside: new OutsideHosts(), undeclared }).handle(exchange, "orders:8080");
  expect([exchange.targets, exchange.rejected]).toEqual([
    ["outside//orders:8080/outside"],
    undefined,
  ]);
});

test("a refused outside host gets no request, and counts under its canonical name", () => {
  const outside = new OutsideHosts(true);
  const path = pathTo(1).build({ outside });
  const exchange = new ScriptedExchange(["responded"]);
  Object.assign(exchange, { host: "Example.COM.", clientAddress: "127.0.0.1", isForAnyHost: true });
  path.handle(exchange);
  expect(exchange.rejected).toMatchObject({ status: 403, reason: "AD" });
  expect([exchange.targets, path.inFlight, path.accessLog.unroutedCount]).toEqual([[], 0, 0]);
  expect(outside.counter.read()).toEqual([{ host: "example.com:80", forwarded: 0, refused: 1 }]);
});

test("an overloaded agent rejects a request without contacting an endpoint", () => {
  const { path } = pathTo(2);
  const exchange = Object.assign(new ScriptedExchange(["responded"]), { isShed: true });
  path.handle(exchange);
  expect(exchange.rejected).toMatchObject({ status: 503, reason: "UO" });
  expect([exchange.targets, path.inFlight]).toEqual([[], 0]);
});

test.each([
  { afterMs: 100, responds: true, ejections: 0 },
  { afterMs: 100, responds: false, ejections: 1 },
  { afterMs: 1, responds: true, ejections: 1 },
])(
  "a connect failure after $afterMs ms causes $ejections ejections (the endpoint still answers other requests: $responds)",
  (expected) => {
    const { path, service, clock } = pathTo(2);
    const exchange = new ScriptedExchange(["connect-failed", "responded"]);
    exchange.onAttempt = () => {
      clock.advance(expected.afterMs);
      if (expected.responds) for (const load of service.loads) load.responded(clock.nowMs());
    };
    path.handle(exchange);
    expect(exchange.targets).toHaveLength(2);
    expect(service.stats.ejections).toBe(expected.ejections);
  },
);

test("a timeout after a long wait in the caller's own queue is not counted as a failure of the instance", () => {
  const { path, service } = pathTo(1);
  path.handle(Object.assign(new ScriptedExchange(["timed-out"]), { isDelayed: true }));
  expect(service.stats).toMatchObject({ failed: 0, cancelled: 1 });
  expect(service.stats.requests.take()).toMatchObject([
    { endpoint: "o-0", outcome: "no_response", count: 1 },
  ]);
});

test("an overloaded gateway responds with 503 instead of redirecting to HTTPS", () => {
  const handler = createGatewayEdge(pathTo(1).path).handler(
    { namespace: "default", service: "orders" },
    443,
  );
  const statuses = [false, true].map((isShed) => {
    const exchange = Object.assign(new ScriptedExchange([]), { host: "example.com", isShed });
    handler.handle(exchange);
    return exchange.rejected?.status;
  });
  expect(statuses).toEqual([308, 503]);
});

function restarting() {
  const setup = pathTo(0);
  const metadata = new Map([["weir-hold", "30000"]]);
  const stopping = { ...endpointAtPort("old", 80), state: "draining", metadata } as const;
  setup.service.restarts.update([stopping], setup.clock.nowMs());
  setup.service.update([stopping]);
  return { ...setup, stopping };
}

test("a held request goes to the replacement with the rest of its timeout, unless its client has left", () => {
  const { path, service, clock } = restarting();
  const waiting = new ScriptedExchange([], "POST");
  const abandoned = Object.assign(new ScriptedExchange([], "POST"), { seemsAbandoned: false });
  path.handle(waiting);
  path.handle(abandoned);
  clock.advance(400);
  abandoned.seemsAbandoned = true;
  service.update([endpointAtPort("new", 81)]);
  clock.advance(50);
  expect([waiting.timeouts, abandoned.targets, path.inFlight]).toEqual([[600], [], 0]);
});

test("held requests use at most half of the in-flight limit, and fail at their timeout", () => {
  const { build, service, clock } = restarting();
  const path = build({ maxInFlight: 4 });
  const exchanges = Array.from({ length: 3 }, () => new ScriptedExchange([]));
  const reasons = () => exchanges.map(({ rejected }) => rejected?.reason);
  for (const exchange of exchanges) path.handle(exchange);
  clock.advance(999);
  expect(reasons()).toEqual([undefined, undefined, "UO"]);
  clock.advance(1);
  expect([reasons(), service.openCount]).toEqual([["UH", "UH", "UO"], 0]);
});

test("a backup is preferred to holding", () => {
  const { path, service, stopping } = restarting();
  service.update([stopping, { ...endpointAtPort("backup", 81), priority: 1 }]);
  const exchange = new ScriptedExchange([]);
  path.handle(exchange);
  expect(exchange.targets).toEqual([expect.stringContaining("backup")]);
});

test("a request waits for the last instance with its port, but not for an instance without it", () => {
  const { path, service, stopping, clock } = restarting();
  const other = {
    ...endpointAtPort("other", 81),
    ports: [{ name: "metrics", port: 81, protocol: "http1" }],
  } as const;
  service.update([other]);
  const ask = (port = "") => {
    service.setSettings({ ...service.settings, port });
    const exchange = new ScriptedExchange([]);
    path.handle(exchange);
    return exchange;
  };
  expect(ask("missing").rejected?.status).toBe(503);
  const held = [1, 2].map(() => ask(stopping.ports[0]?.name));
  service.update([other, endpointAtPort("new", 82)]);
  clock.advance(50);
  expect(held.flatMap(({ targets }) => targets)).toEqual(
    Array(2).fill(expect.stringContaining("new")),
  );
});

function paused() {
  const setup = pathTo(0);
  setup.service.update([
    { ...endpointAtPort("old", 80), metadata: new Map([["weir-pause", "1"]]) },
  ]);
  const send = (): ScriptedExchange => {
    const exchange = new ScriptedExchange([], "POST");
    setup.path.handle(exchange);
    return exchange;
  };
  return { ...setup, send };
}

test("a request waits for a paused instance's replacement, unless its caller is paused too", () => {
  const { path, service, clock, send } = paused();
  const outside = send();
  clock.advance(400);
  path.pauses.setCallerPaused(true);
  expect(send().targets).toEqual([expect.stringContaining("old")]);
  service.update([endpointAtPort("new", 81)]);
  clock.advance(50);
  expect(outside.targets).toEqual([expect.stringContaining("new")]);
});

test("a pause leaves a request a third of its timeout, and ends even if its label stays", () => {
  const { clock, send } = paused();
  const first = send();
  clock.advance(15_000);
  expect([first.timeouts, send().timeouts]).toEqual([[333], [1_000]]);
});

test.each(["home", "other"])(
  "a session waits for its paused instance, and then goes to %s",
  (id) => {
    const { build, service, clock } = pathTo(0, { session: "header:x-session" });
    const [home, other] = [endpointAtPort("home", 80), endpointAtPort("other", 81)];
    service.update([{ ...home, metadata: new Map([["weir-pause", "1"]]) }, other]);
    const sessions = { endpointOf: () => service.loadOf("home"), begin: () => undefined };
    const exchange = new ScriptedExchange([]);
    build({ sessions: sessions as never }).handle(exchange);
    clock.advance(400);
    expect(exchange.targets).toEqual([]);
    service.update(id === "home" ? [home, other] : [other]);
    clock.advance(50);
    expect(exchange.targets).toEqual([expect.stringContaining(id)]);
  },
);
