import { afterAll, expect, test, vi } from "vitest";
import {
  aControlPlane,
  aRegisterInput,
  idleAlarmsOf,
  NO_ALARMS,
} from "../../../../test/support/control-plane/control-plane.ts";
import { FakeClock } from "../../../../test/support/determinism/fake-clock.ts";
import { workPerTurn } from "../../../../test/support/harness/work-per-turn.ts";
import { aCaller } from "../../../../test/support/identity/rights.ts";
import { aTrafficReport } from "../../../../test/support/telemetry/traffic-reports.ts";
import { adminHandlers } from "../../../api/grpc/admin-server.ts";
import { ACCESS_RULES } from "../../../diagnosis/access-rules.ts";
import { applyRule } from "../../../diagnosis/rule.ts";
import { GetTrafficResponse, ListTrafficResponse } from "../../../gen/weir/v1/admin.ts";
import { adminPages } from "./admin-pages.ts";
import { collectMeshFacts } from "./mesh-facts.ts";

/** The number of services, and of the instances of `orders`. */
const MANY = 1_000;

const clock = new FakeClock();
const plane = aControlPlane(clock);
afterAll(() => void plane.stop());
const names = Array.from({ length: MANY }, (_, i) => `n${String(i).padStart(4, "0")}`);
for (const [i, name] of names.entries()) {
  for (const service of [name, "orders"]) {
    const address = { kind: "ip", value: `10.${service.length}.${i >> 8}.${i & 255}` } as const;
    plane.replica.register(aRegisterInput({ id: name, service, address, leaseMs: 300_000 }));
  }
  plane.traffic.reported(
    aTrafficReport({ service: name, endpoints: [{ id: name, succeeded: 1 }] }),
  );
}
plane.traffic.reported(aTrafficReport({ endpoints: names.map((id) => ({ id, succeeded: 1 })) }));
plane.replica.publish();
clock.advance(11_000);

/** Statistics are read for a time, and a time from before a pause would move them backwards. So each row reads the clock. */
const clockReads = vi.spyOn(clock, "nowMs");

async function inSlices<Result>(work: () => Result | Promise<Result>): Promise<Result> {
  clockReads.mockClear();
  const { result, most } = await workPerTurn(() => clockReads.mock.calls.length, work);
  expect(clockReads.mock.calls.length).toBeGreaterThanOrEqual(MANY);
  expect(most).toBeLessThan(0.6 * clockReads.mock.calls.length);
  return result;
}

test.each([
  ["/traffic", "", "services", MANY + 1],
  ["/traffic", "service=orders", "endpoints", MANY],
  ["/trends", "", "", MANY + 1],
  ["/instances", "service=orders", "", MANY],
])("the page %s?%s is read in slices", async (path, search, field, count) => {
  const query = new Map(new URLSearchParams(search));
  const request = {
    path,
    query,
    caller: aCaller("anonymous"),
    signal: new AbortController().signal,
  };
  const answer = await inSlices(() => adminPages(plane, NO_ALARMS)[path]?.(request));
  const body = answer?.body as Record<string, object>;
  expect(Object.keys(body[field] ?? body)).toHaveLength(count);
});

function call(method: "listTraffic" | "getTraffic", request: object): Promise<Buffer> {
  const { admin, registry, traffic } = plane.access;
  const given = { request: { namespace: "", ...request }, getPath: () => "", getPeer: () => "" };
  return inSlices(
    () =>
      new Promise<Buffer>((resolve, reject) =>
        adminHandlers(admin, registry, traffic)[method](given as never, (error, bytes) =>
          bytes ? resolve(bytes) : reject(error),
        ),
      ),
  );
}

test("the traffic of many services is read in slices, and listed in order", async () => {
  const page = ListTrafficResponse.decode(
    await call("listTraffic", { pageSize: MANY, pageToken: "" }),
  );
  expect(page.services.map(({ service }) => service)).toEqual(names);
  expect(page.nextPageToken).not.toBe("");
});

test("the traffic of many instances is read in slices, and listed in order", async () => {
  const { service, instances } = GetTrafficResponse.decode(
    await call("getTraffic", { service: "orders" }),
  );
  expect(service?.instanceCount).toBe(MANY);
  expect(instances.flatMap(({ id, traffic }) => (traffic?.requestsPerSecond ? id : []))).toEqual(
    names,
  );
});

test("a diagnosis collects the facts of many small services in slices", async () => {
  const reads = vi.spyOn(plane.traffic.store.callers, "callersOf");
  const { result, most } = await workPerTurn(
    () => reads.mock.calls.length,
    () => idleAlarmsOf(plane).diagnose(),
  );
  expect(result.serviceCount).toBe(MANY + 1);
  expect(reads.mock.calls.length).toBeGreaterThan(MANY);
  expect(most).toBeLessThan(MANY / 2);
});

test("no access rule searches all services for each service", () => {
  const facts = collectMeshFacts(plane, undefined);
  let readCount = 0;
  const get = (service: object, field: string): unknown => {
    readCount++;
    return Reflect.get(service, field);
  };
  const services = facts.services.map((one) => new Proxy<typeof one>(one, { get }));
  for (const rule of ACCESS_RULES) applyRule(rule, { ...facts, services });
  expect(readCount).toBeGreaterThan(MANY);
  expect(readCount).toBeLessThan(50 * MANY);
});

test("the callers of all services are listed once, although a rule reads them for each service", () => {
  const facts = collectMeshFacts(plane, undefined);
  expect(new Set([facts.callers, facts.callers]).size).toBe(1);
});
