import { expect, test } from "vitest";
import { seededRandom } from "../../../test/support/determinism/seeded-random.ts";
import { endpointNamed } from "../../../test/support/proxy/loads.ts";
import { LONGEST_EJECTION_MS } from "../../balancing/core/ejection-time.ts";
import type { EndpointLoad } from "../../balancing/core/endpoint-load.ts";
import { OUTLIER_FAILURE_STREAK } from "../../balancing/core/outlier-evidence.ts";
import { POLICY_NAMES, type PolicyName } from "../../balancing/core/policy.ts";
import type { AttemptOutcome } from "../../shared/core/attempt-outcome.ts";
import { mix32 } from "../../shared/core/hash.ts";
import { serviceKey } from "../../shared/core/names.ts";
import { ANY_ATTEMPT, UpstreamService } from "../upstream/upstream-service.ts";
import { REQUESTS_PER_TRIAL } from "./core/trials.ts";

const SETTINGS = {
  connectTimeoutMs: 1_000,
  requestTimeoutMs: 1_000,
  idleTimeoutMs: 1_000,
  retryAttempts: 0,
  maxConnectionsPerEndpoint: 1,
} as const;

/**
 * Creates a service. @param failing endpoints whose requests fail. @param backups how many of the last endpoints have
 * priority 1
 */
function serviceWith(
  count: number,
  failing: readonly string[],
  policy: PolicyName = "round_robin",
  backups = 0,
) {
  const service = new UpstreamService(serviceKey("default", "orders"), { ...SETTINGS, policy });
  const endpointOf = (_: unknown, i: number) =>
    endpointNamed(`e${i}`, { priority: i < count - backups ? 0 : 1 });
  service.update(Array.from({ length: count }, endpointOf));
  const random = seededRandom(1);
  const begin = (nowMs: number, key = 0) => {
    const load = service.pick(nowMs, random, key, []);
    if (load === undefined) throw new Error("an endpoint was expected");
    service.begin(load, nowMs);
    return load;
  };
  /** Sends requests within one millisecond. @returns the number of failed requests */
  const send = (
    requests: number,
    fromMs: number,
    failure: AttemptOutcome = "failure",
    clients = 1,
  ): number => {
    let failed = 0;
    for (let i = 0; i < requests; i++) {
      const nowMs = fromMs + i / requests;
      const load = begin(nowMs, mix32(i % clients));
      const isFailure = failing.includes(load.endpoint.id);
      if (isFailure) failed += 1;
      service.end(load, isFailure ? failure : "success", nowMs, nowMs);
    }
    return failed;
  };
  const used = () => service.candidates.map(({ endpoint }) => endpoint.id);
  /** Sends requests at three moments, so that their failures are lasting evidence. */
  const sendLasting = (requests: number): void => {
    for (const atMs of [0, 1_001, 2_002]) send(requests, atMs, "failure", requests);
  };
  return { service, send, sendLasting, begin, used };
}

const firstIds = (count: number): string[] => Array.from({ length: count }, (_, i) => `e${i}`);

test("an endpoint that fails every request is ejected, and then gets one trial request at a time", () => {
  const { service, send } = serviceWith(4, ["e0"]);
  expect(send(200, 0)).toBe(OUTLIER_FAILURE_STREAK);
  expect(service.stats.ejections).toBe(1);
  expect(send(200, 3_998)).toBe(0);
  expect(send(200, 4_001)).toBe(1);
  // The second ejection lasts twice as long.
  expect(send(200, 11_999)).toBe(0);
  expect(send(200, 12_002)).toBe(1);
});

test.each(["adaptive", "peak_ewma", "least_request"] as const)(
  "with the policy %s, endpoints that hung get requests again soon after their ejection [full]",
  (policy) => {
    const hung = firstIds(3);
    const returnTimes = Array.from({ length: 40 }, (_, seed) => {
      const { service } = serviceWith(10, [], policy);
      const random = seededRandom(seed + 1);
      const served = hung.map(() => 0);
      const open: { load: EndpointLoad; atMs: number }[] = [];
      let nowMs = 0;
      // The endpoints hang from second 3 to second 25, and clients wait 2 s for a response.
      for (; Math.min(...served) < 5 && nowMs < 100_000; nowMs += 25) {
        if (open[0]?.atMs === nowMs - 2_000)
          service.end(open.shift()?.load as EndpointLoad, "failure", nowMs - 2_000, nowMs);
        const load = service.pick(nowMs, random, 0, []) as EndpointLoad;
        const at = hung.indexOf(load.endpoint.id);
        service.begin(load, nowMs);
        if (at >= 0 && nowMs > 3_000 && nowMs < 25_000) open.push({ load, atMs: nowMs });
        else service.end(load, "success", nowMs, nowMs + 1 + 10 * random());
        if (at >= 0 && nowMs >= 25_000) served[at] = (served[at] ?? 0) + 1;
      }
      return nowMs - 25_000;
    });
    expect(Math.max(...returnTimes)).toBeLessThan(LONGEST_EJECTION_MS + 3_000);
  },
);

test("a recovered outlier gets its full share of requests again", () => {
  const failing = ["e0"];
  const { service, send } = serviceWith(4, failing);
  send(100, 0);
  failing.pop();
  send(100, 4_001);
  expect(service.candidates).toHaveLength(4);
  failing.push("e0");
  expect(send(100, 4_002)).toBe(OUTLIER_FAILURE_STREAK);
});

test.each([
  { count: 1, failing: 1, out: 0 },
  { count: 2, failing: 1, out: 1 },
  { count: 2, failing: 2, out: 0 },
  { count: 3, failing: 3, out: 0 },
  { count: 3, failing: 2, out: 2 },
  { count: 20, failing: 4, out: 4 },
  { count: 20, failing: 19, out: 19 },
  { count: 20, failing: 20, out: 0 },
])(
  "outlier detection with $failing failing endpoints out of $count ejects $out",
  ({ count, failing, out }) => {
    const { service, send } = serviceWith(count, firstIds(failing));
    send(1_000, 0);
    expect(service.candidates).toHaveLength(count - out);
  },
);

const LAYOUTS = POLICY_NAMES.flatMap((policy) => [1, 3, 12].map((count) => ({ policy, count })));

test.each(LAYOUTS)(
  "with the policy $policy, an idle backup endpoint takes over from $count failing primaries",
  (layout) => {
    const { send, sendLasting, used } = serviceWith(
      layout.count + 1,
      firstIds(layout.count),
      layout.policy,
      1,
    );
    expect(send(500, -1, "failure", 500), "a burst stays at the primaries").toBe(500);
    sendLasting(500);
    expect(used()).toEqual([`e${layout.count}`]);
  },
);

test("a failed primary gets one trial request, and is restored when that request succeeds", () => {
  const { service, sendLasting, begin, used } = serviceWith(2, ["e0"], "adaptive", 1);
  sendLasting(10);
  const trial = begin(6_003);
  expect([trial.endpoint.id, used()]).toEqual(["e0", ["e1"]]);
  service.end(trial, "success", 6_003, 7_000);
  expect(used()).toEqual(["e0"]);
});

test("a backup endpoint takes over from a failing primary even before the backup's own trial request", () => {
  const { service, sendLasting, used } = serviceWith(2, ["e0"], "adaptive", 1);
  for (const backup of service.usable.slice(1)) {
    service.health.refused(backup, "refused", 0);
    service.health.connected(backup, false, 0);
  }
  sendLasting(10);
  expect(used()).toEqual(["e1"]);
});

test("an ejected endpoint is restored when it starts a streaming response to its trial request", () => {
  const { service, sendLasting, begin, used } = serviceWith(2, ["e0"], "adaptive", 1);
  sendLasting(10);
  begin(6_003).answeredAtMs = 6_004;
  service.health.review(7_004);
  expect(used()).toEqual(["e0"]);
});

test("at most one request in a hundred is a trial, and trials need fewer requests after 30 s", () => {
  const { send } = serviceWith(10, firstIds(5));
  send(200, 0);
  expect(send(2 * REQUESTS_PER_TRIAL, 5_000)).toBe(2);
  expect(send(80, 40_000)).toBe(5);
});

test.each([1, 2, 3])("overload does not cause a cascade of ejections (seed %d) [full]", (seed) => {
  const { service, begin } = serviceWith(10, []);
  const random = seededRandom(seed);
  let fewest = 10;
  for (let nowMs = 0; nowMs < 50_000; nowMs++) {
    // Together the endpoints can serve 70 % of the requests, and each ejection lowers that share.
    const isServed = random() < 0.07 * service.candidates.length;
    service.end(begin(nowMs), isServed ? "success" : "failure", nowMs, nowMs);
    fewest = Math.min(fewest, service.candidates.length);
  }
  expect(fewest).toBeGreaterThanOrEqual(8);
});

test.each(["cancelled", "client_error"] as const)(
  "requests with the outcome %s cause no ejection",
  (outcome) => {
    const { service, send } = serviceWith(4, ["e0"]);
    send(100, 0, outcome);
    expect(service.candidates).toHaveLength(4);
  },
);

test("an ejected endpoint that restarts as a new process gets requests immediately", () => {
  const { service, send } = serviceWith(2, ["e0"]);
  send(100, 0);
  service.update([endpointNamed("e0", { registrationId: "new" }), endpointNamed("e1")]);
  expect(service.candidates).toHaveLength(2);
});

test("an outlier is restored immediately when the endpoint that took over its load starts to fail", () => {
  const failing = ["e0"];
  const { service, send } = serviceWith(2, failing);
  send(20, 0);
  expect(service.candidates).toHaveLength(1);
  failing[0] = "e1";
  send(4, 1);
  expect(service.candidates).toHaveLength(2);
});

test("sticky sessions leave an unreachable endpoint, but stay on an endpoint ejected for failed requests", () => {
  const { service, send } = serviceWith(3, ["e0"]);
  send(100, 0);
  const [outlier, unreachable] = service.loads;
  if (outlier === undefined || unreachable === undefined) throw new Error("there are three");
  service.health.refused(unreachable, "connection refused", 0);
  expect(service.candidates).toHaveLength(1);
  expect([outlier, unreachable].map((load) => service.takesSessions(load))).toEqual([true, false]);
});

test("backups take the share of ejected primaries only when the remaining primaries keep failing", () => {
  const failing: string[] = [];
  const { service, send, used } = serviceWith(3, failing, "round_robin", 1);
  for (const load of service.usable.slice(0, 1)) service.health.refused(load, "refused", 0);
  send(50, 0);
  service.health.review(1_000);
  expect(used()).toEqual(["e1"]);
  const usedAt = (nowMs: number, failures: number) => {
    failing.push("e1");
    send(failures, nowMs);
    failing.pop();
    send(4, nowMs + 1);
    service.health.review(nowMs + 2);
    return used().join();
  };
  expect([2_000, 3_000, 4_000].map((nowMs) => usedAt(nowMs, 4))).toEqual(["e1", "e1", "e1,e2"]);
  expect([10_000, 35_000].map((nowMs) => usedAt(nowMs, 0))).toEqual(["e1,e2", "e1"]);
});

test("when the primary and its backup both fail, requests are still sent, and the primary gets them back once it recovers", () => {
  const failing = ["e0", "e1"];
  const { send, sendLasting, used } = serviceWith(2, failing, "round_robin", 1);
  sendLasting(50);
  expect(send(200, 3_000)).toBe(200);
  failing.shift();
  send(200, 7_000);
  expect(used()).toEqual(["e0"]);
  expect(send(200, 7_001)).toBe(0);
});

test("one client's failures do not move a hashed service to its backup while other clients are served", () => {
  const { service, begin, used } = serviceWith(2, [], "source_hash", 1);
  for (let nowMs = 0; nowMs < 20_000; nowMs += 50) {
    const key = nowMs % 1_000 === 0 ? 2 : 1;
    service.end(begin(nowMs, key), key === 1 ? "failure" : "success", nowMs, nowMs);
    expect(used()).toEqual(["e0"]);
  }
});

test("turning ejection off ends all ejections, and prevents new ones", () => {
  const { service, send, sendLasting, used } = serviceWith(2, ["e0"], "adaptive", 1);
  sendLasting(10);
  expect(used()).toEqual(["e1"]);
  service.setEjection(false);
  expect([3_000, 5_000, 7_000, 9_000].map((atMs) => send(60, atMs))).toEqual([60, 60, 60, 60]);
});

test.each([
  { silent: 1, ejections: 1 },
  { silent: 4, ejections: 0 },
])(
  "impatient clients of $silent silent endpoints out of 4 cause $ejections ejections",
  ({ silent, ejections }) => {
    const { service, begin } = serviceWith(4, []);
    const unanswered = { ...ANY_ATTEMPT, result: "unanswered" } as const;
    for (let nowMs = 200; nowMs < 20_000; nowMs += 200) {
      const load = begin(nowMs - 200);
      if (firstIds(silent).includes(load.endpoint.id))
        service.end(load, "cancelled", nowMs - 200, nowMs, unanswered);
      else service.end(load, "success", nowMs - 200, nowMs);
    }
    expect(service.stats.ejections).toBe(ejections);
  },
);
