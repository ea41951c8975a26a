import { expect, test } from "vitest";
import { seededRandom } from "../../../test/support/determinism/seeded-random.ts";
import { endpointNamed } from "../../../test/support/proxy/loads.ts";
import type { PolicyName } from "../../core/balancing/policy.ts";
import type { AttemptOutcome } from "../../core/model/attempt-outcome.ts";
import { serviceKey } from "../../core/model/names.ts";
import { ONE_CLIENT_FAILURES, OUTLIER_FAILURES } from "./outliers.ts";
import { UpstreamService } from "./upstream-service.ts";

const SETTINGS = {
  connectTimeoutMs: 1_000,
  requestTimeoutMs: 1_000,
  idleTimeoutMs: 1_000,
  retryAttempts: 0,
  maxConnectionsPerEndpoint: 1,
} as const;

/** A service in use. @param failing endpoints whose requests fail */
function serviceWith(
  count: number,
  failing: readonly string[],
  policy: PolicyName = "round_robin",
) {
  const service = new UpstreamService(serviceKey("default", "orders"), { ...SETTINGS, policy });
  service.update(Array.from({ length: count }, (_, i) => endpointNamed(`e${i}`)));
  const random = seededRandom(1);
  /** Sends requests at a time. @returns those that failed */
  const send = (
    requests: number,
    nowMs: number,
    failure: AttemptOutcome = "failure",
    clients = 1,
  ): number => {
    let failed = 0;
    for (let i = 0; i < requests; i++) {
      const load = service.pick(nowMs, random, i % clients, []);
      if (load === undefined) throw new Error("an endpoint was expected");
      service.begin(load, nowMs);
      const isFailure = failing.includes(load.endpoint.id);
      if (isFailure) failed += 1;
      service.end(load, isFailure ? failure : "success", nowMs, nowMs);
    }
    return failed;
  };
  return { service, send };
}

test("an endpoint that fails every request gets none for a while, and then one at a time", () => {
  const { service, send } = serviceWith(4, ["e0"]);
  expect(send(100, 0)).toBe(OUTLIER_FAILURES);
  expect(service.stats.ejections).toBe(1);
  expect(send(100, 3_999)).toBe(0);
  expect(send(100, 4_000)).toBe(1);
  // Twice as long.
  expect(send(100, 11_999)).toBe(0);
  expect(send(100, 12_000)).toBe(1);
});

test("an endpoint that has recovered gets its share again", () => {
  const failing = ["e0"];
  const { service, send } = serviceWith(4, failing);
  send(100, 0);
  failing.pop();
  send(100, 4_000);
  expect(service.candidates).toHaveLength(4);
  failing.push("e0");
  expect(send(100, 4_001)).toBe(OUTLIER_FAILURES);
});

test.each([
  { count: 1, failing: ["e0"], out: 0 },
  { count: 2, failing: ["e0"], out: 1 },
  { count: 2, failing: ["e0", "e1"], out: 0 },
  { count: 3, failing: ["e0", "e1", "e2"], out: 0 },
  { count: 3, failing: ["e0", "e1"], out: 1 },
  { count: 20, failing: ["e0", "e1", "e2", "e3"], out: 2 },
])("of $count endpoints at most $out are out", ({ count, failing, out }) => {
  const { service, send } = serviceWith(count, failing);
  send(1_000, 0);
  expect(service.candidates).toHaveLength(count - out);
});

test.each(["cancelled", "client_error"] as const)("%s requests eject nothing", (outcome) => {
  const { service, send } = serviceWith(4, ["e0"]);
  send(100, 0, outcome);
  expect(service.candidates).toHaveLength(4);
});

test("an outlier that was replaced leaves room for the next one", () => {
  const { service, send } = serviceWith(4, ["e0", "e1"]);
  send(100, 0);
  expect(service.candidates).toHaveLength(3);
  const ids = ["e0", "e1", "e2", "e3"];
  const stays = [...service.loads].find(({ ejection }) => ejection === undefined)?.endpoint.id;
  service.update(ids.map((id) => endpointNamed(id, id === stays ? {} : { registrationId: "new" })));
  send(100, 1);
  expect(service.candidates).toHaveLength(3);
});

test("an outlier returns at once when the endpoint that took its load begins to fail", () => {
  const failing = ["e0"];
  const { service, send } = serviceWith(2, failing);
  send(20, 0);
  expect(service.candidates).toHaveLength(1);
  failing[0] = "e1";
  send(4, 1);
  expect(service.candidates).toHaveLength(2);
});

test("an outlier keeps its sessions, and an unreachable endpoint does not", () => {
  const { service, send } = serviceWith(3, ["e0"]);
  send(100, 0);
  const [outlier, unreachable] = service.loads;
  if (outlier === undefined || unreachable === undefined) throw new Error("there are three");
  service.eject(unreachable, { why: "connection refused", sinceMs: 0 });
  expect(service.candidates).toHaveLength(1);
  expect([outlier, unreachable].map((load) => service.takesSessions(load))).toEqual([true, false]);
});

test.each([
  { clients: 1, failures: ONE_CLIENT_FAILURES },
  { clients: 50, failures: OUTLIER_FAILURES },
])("source_hash ejects after $failures failures of $clients clients", ({ clients, failures }) => {
  const failing: string[] = [];
  const { service, send } = serviceWith(3, failing, "source_hash");
  failing.push(service.pick(0, seededRandom(1), 0, [])?.endpoint.id ?? "");
  expect(send(200, 0, "failure", clients)).toBe(failures);
});
