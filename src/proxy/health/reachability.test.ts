import { expect, test } from "vitest";
import { FakeClock } from "../../../test/support/determinism/fake-clock.ts";
import { seededRandom } from "../../../test/support/determinism/seeded-random.ts";
import { endpointNamed } from "../../../test/support/proxy/loads.ts";
import type { EndpointLoad } from "../../balancing/core/endpoint-load.ts";
import { POLICY_NAMES, type PolicyName } from "../../balancing/core/policy.ts";
import { SOURCE_ADDRESS_LABEL } from "../../shared/core/agent-labels.ts";
import { serviceKey } from "../../shared/core/names.ts";
import type { ProbeResult } from "../../shared/probe/prober.ts";
import { ANY_ATTEMPT, UpstreamService } from "../upstream/upstream-service.ts";
import { ReachabilityMonitor } from "./reachability.ts";

/** Creates a service with one endpoint per letter of `ids`. The test controls which endpoints accept connections. */
function serviceOf(ids: string, policy: PolicyName = "random") {
  const service = new UpstreamService(serviceKey("default", "orders"), {
    policy,
    connectTimeoutMs: 1_000,
    requestTimeoutMs: 15_000,
    idleTimeoutMs: 300_000,
    retryAttempts: 2,
    maxConnectionsPerEndpoint: 256,
  });
  service.update([...ids].map((id, port) => endpointAtPort(id, port + 1)));
  const clock = new FakeClock();
  /** The ports that accept probes, with their connect time in milliseconds. */
  const alive = new Map<number, number>();
  const probed: number[] = [];
  const retired: string[] = [];
  const ejections = new ReachabilityMonitor({
    clock,
    retirePool: (key) => retired.push(key),
    random: () => 0,
    prober: {
      async probe({ port }): Promise<ProbeResult> {
        probed.push(port);
        const tookMs = alive.get(port);
        await undefined;
        if (tookMs !== undefined) clock.advance(tookMs);
        return { ok: tookMs !== undefined, detail: "no answer" };
      },
    },
  });
  const suspect = (id: string) => ({
    service,
    load: loadOf(service, id),
    traffic: "http" as const,
  });
  const pickedIds = () => {
    const random = seededRandom(3);
    const picks = Array.from({ length: 200 }, (_, key) => service.pick(0, random, key * 7_919, []));
    return [...new Set(picks.map((load) => load?.endpoint.id))].sort().join("");
  };
  /** Advances the clock and waits for the resulting probes to finish. */
  const pass = async (ms: number) => {
    clock.advance(ms);
    await new Promise(setImmediate);
  };
  return { service, clock, alive, probed, retired, ejections, suspect, pickedIds, pass };
}

function endpointAtPort(id: string, port: number) {
  return endpointNamed(id, { ports: [{ name: "http", port, protocol: "http1" }] });
}

function loadOf(service: UpstreamService, id: string): EndpointLoad {
  const load = [...service.loads].find(({ endpoint }) => endpoint.id === id);
  if (load === undefined) throw new Error(`no endpoint ${id}`);
  return load;
}

test.each(POLICY_NAMES)("the policy %s avoids an endpoint after one failed connect", (policy) => {
  const { ejections, suspect, pickedIds, service } = serviceOf("abc", policy);
  expect(pickedIds()).toBe("abc");
  ejections.connectFailed(suspect("b"), "refused");
  expect(pickedIds()).toBe("ac");
  expect(service.stats.ejections).toBe(1);
});

test("an ejected endpoint is probed with exponential backoff, and restored when a probe connects", async () => {
  const { ejections, suspect, pickedIds, pass, alive, probed, retired } = serviceOf("ab");
  ejections.connectFailed(suspect("b"), "refused");
  await pass(999);
  expect(probed).toEqual([]);
  await pass(1);
  expect(probed).toEqual([2]);
  await pass(1_999);
  expect(probed).toEqual([2]);
  await pass(1);
  expect(probed).toEqual([2, 2]);
  alive.set(2, 0);
  expect(pickedIds()).toBe("a");
  expect(retired).toEqual([]);
  await pass(4_000);
  expect(pickedIds()).toBe("ab");
  expect(retired).toEqual(["default/orders/b/b-run-1"]);
});

test.each([
  [29_000, 2_000],
  [30_000, 1_000],
])("an endpoint that fails %d ms after its return is probed after %d ms", async (upMs, pauseMs) => {
  const { ejections, suspect, pass, alive, probed } = serviceOf("ab");
  alive.set(2, 0);
  ejections.connectFailed(suspect("b"), "refused");
  await pass(1_000);
  await pass(upMs);
  ejections.connectFailed(suspect("b"), "refused");
  await pass(pauseMs - 1);
  expect(probed).toEqual([2]);
  await pass(1);
  expect(probed).toEqual([2, 2]);
});

test("if all endpoints are ejected, all of them still get requests", async () => {
  const { ejections, suspect, pickedIds, pass, alive, clock } = serviceOf("abc");
  for (const id of "abc") ejections.connectFailed(suspect(id), "unreachable");
  expect(pickedIds()).toBe("abc");
  clock.advance(500);
  for (const port of [1, 2, 3]) alive.set(port, 0);
  ejections.answered(suspect("b"), 400);
  await pass(0);
  expect(pickedIds()).toBe("abc");
  for (const id of "abc") expect(suspect(id).load.ejection).toBeUndefined();
});

test("a response to a request that began before the ejection does not restore the endpoint", () => {
  const { ejections, suspect, pickedIds, clock } = serviceOf("ab");
  clock.advance(100);
  ejections.connectFailed(suspect("b"), "refused");
  ejections.answered(suspect("b"), 50);
  expect(pickedIds()).toBe("a");
});

test("an endpoint that may be down is probed at most once in 4 s", async () => {
  const { ejections, suspect, pickedIds, pass, alive, probed } = serviceOf("ab");
  alive.set(1, 0);
  for (const id of "aabb") ejections.suspected(suspect(id));
  await pass(0);
  ejections.suspected(suspect("a"));
  expect(probed).toEqual([1, 2]);
  expect(pickedIds()).toBe("a");
});

test("an endpoint gets a quarter of the connect timeout, unless it is distant or the only one left", async () => {
  const { ejections, suspect, service, pass, alive } = serviceOf("ab");
  const { load } = suspect("b");
  expect(service.limitsFor(load).handshakeTimeoutMs).toBe(250);
  ejections.connectFailed(suspect("b"), "no connection within 250 ms");
  expect(service.limitsFor(suspect("a").load).handshakeTimeoutMs).toBeUndefined();
  alive.set(2, 300);
  await pass(1_000);
  expect(load.ejection).toBeUndefined();
  expect(service.limitsFor(load).handshakeTimeoutMs).toBeUndefined();
  expect(service.limitsFor(suspect("a").load).handshakeTimeoutMs).toBe(250);
});

test("an ejected endpoint that turns unhealthy and then healthy is restored immediately", () => {
  const { ejections, suspect, service, pickedIds } = serviceOf("ab");
  ejections.connectFailed(suspect("b"), "refused");
  const [a, b] = [endpointAtPort("a", 1), endpointAtPort("b", 2)];
  service.update([a, { ...b, weight: 50 }]);
  expect(pickedIds()).toBe("a");
  service.update([a, { ...b, state: "unhealthy" }]);
  service.update([a, b]);
  expect(pickedIds()).toBe("ab");
});

test("a service's only endpoint is never ejected", async () => {
  const alone = serviceOf("a");
  alone.ejections.connectFailed(alone.suspect("a"), "refused");
  expect(alone.suspect("a").load.ejection).toBeUndefined();
  const { ejections, suspect, pass, probed } = serviceOf("ab");
  ejections.connectFailed(suspect("a"), "refused");
  ejections.stop();
  ejections.connectFailed(suspect("b"), "refused");
  ejections.suspected(suspect("b"));
  await pass(60_000);
  expect(probed).toEqual([]);
});

test("an unanswered probe does not eject an endpoint that responds to requests meanwhile", async () => {
  const { ejections, suspect, pickedIds, pass, clock } = serviceOf("abc");
  for (const id of "bc") ejections.suspected(suspect(id));
  clock.advance(100);
  suspect("b").load.responded(clock.nowMs());
  await pass(0);
  expect(pickedIds()).toBe("ab");
});

test.each([
  ["error", 1],
  ["slow", 0],
] as const)(
  "six consecutive failures that are classified as %s cause %d ejections",
  (result, ejections) => {
    const { service, load } = serviceOf("ab").suspect("a");
    for (let i = 0; i < 6; i++) {
      service.begin(load, 0);
      service.end(load, "failure", 0, 1, { ...ANY_ATTEMPT, result });
    }
    expect([service.stats.ejections, load.failuresInARow]).toEqual([ejections, 6]);
  },
);

test.each([
  ["an abandoned request", "cancelled", "unanswered", 1, 0],
  ["four errors", "failure", "error", 4, 0],
  ["five errors", "failure", "error", 5, 1],
] as const)(
  "missed deadlines of a working endpoint add nothing to the evidence of %s",
  (_, outcome, result, count, ejections) => {
    const { service, load } = serviceOf("ab").suspect("a");
    for (let i = 0; i < 7 + count; i++) {
      service.begin(load, 0);
      if (i < 7) service.end(load, "failure", 0, 1, { ...ANY_ATTEMPT, result: "slow" });
      else service.end(load, outcome, 0, 1, { ...ANY_ATTEMPT, result });
    }
    expect(service.stats.ejections).toBe(ejections);
  },
);

test("a success also ends a row of missed deadlines, so that they excuse no later errors", () => {
  const { service, load } = serviceOf("ab").suspect("a");
  for (let i = 0; i < 13; i++) {
    service.begin(load, 0);
    if (i < 7) service.end(load, "failure", 0, 1, { ...ANY_ATTEMPT, result: "slow" });
    else service.end(load, i === 7 ? "success" : "failure", 0, 1);
  }
  expect(service.stats.ejections).toBe(1);
});

test("an ejected endpoint that gets no trial request is restored by passing health checks, but only once per outage", async () => {
  const { service, ejections, suspect, alive, pass, clock } = serviceOf("ab");
  const metadata = new Map([[SOURCE_ADDRESS_LABEL, "loopback"]]);
  service.update([{ ...endpointAtPort("a", 1), metadata }, endpointAtPort("b", 2)]);
  const load = loadOf(service, "a");
  alive.set(1, 0);
  const failAndWait = async () => {
    ejections.connectFailed(suspect("a"), "refused");
    await pass(2_000);
    await pass(60_000 - 2_001);
    expect(load.isUnproven).toBe(true);
    await pass(2_001);
    return load.isUnproven;
  };
  expect(await failAndWait()).toBe(false);
  expect(await failAndWait()).toBe(true);

  service.begin(load, clock.nowMs());
  service.end(load, "success", clock.nowMs(), clock.nowMs());
  expect(await failAndWait()).toBe(false);
});
