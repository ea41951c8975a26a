/** Makes a mesh busy without sending requests: simulated agents report calls to half of the services. */
import { setTimeout as delay } from "node:timers/promises";
import { WatchRequest } from "../../../src/gen/weir/v1/discovery.ts";
import { EMPTY_INBOUND, type ServiceTraffic } from "../../../src/telemetry/core/traffic-report.ts";
import { trafficToWire } from "../../../src/telemetry/wire/traffic.ts";
import { Fixture } from "../../../test/support/harness/fixture.ts";
import { trafficOf } from "../../telemetry/traffic.ts";
import { WatchStream } from "../clients/watch.ts";
import { addressesOf, idsOf, namesOf, type Service } from "./catalog.ts";
import type { Mesh } from "./mesh.ts";

/** The interval that the replicas of a large fleet ask for. */
export const REPORT_MS = 3_000;

const SERVICES_PER_AGENT = 10;

/** One busy service in this many fails, and its callers lose packets. */
const FAILING_EVERY = 50;

/** With more traffic, the large mesh would exceed the statistics' limits, and so do less work for each service. */
export function busyServices({ catalog: { sample, services } }: Mesh): Service[] {
  return [...new Set([...sample, ...services])].slice(0, services.length / 2);
}

export function busyIdsOf(service: Service): string[] {
  return idsOf(service).slice(0, 2);
}

export function failingServices(mesh: Mesh): Service[] {
  return busyServices(mesh).filter((_, i) => i % FAILING_EVERY === FAILING_EVERY - 1);
}

/** The agents report in turn, so that the load is even. */
export async function startTraffic(mesh: Mesh): Promise<void> {
  const services = busyServices(mesh);
  const failing = new Set(failingServices(mesh));
  const timers: NodeJS.Timeout[] = [];
  Fixture.current.defer(() => timers.forEach(clearInterval));
  const reports: (() => void)[] = [];
  for (let first = 0; first < services.length; first += SERVICES_PER_AGENT) {
    const called = services.slice(first, first + SERVICES_PER_AGENT);
    const caller = services.at(first - 1)?.name ?? "";
    const stream = new WatchStream(mesh.api, `agent-of-${caller}`, namesOf(called));
    await stream.lists;
    const traffic = called.flatMap((service) => reportsOf(service, caller, failing.has(service)));
    const message = { $case: "traffic", value: trafficToWire(traffic) } as const;
    const bytes = Buffer.from(WatchRequest.encode({ message }).finish());
    reports.push(() => stream.sendEncoded(bytes));
  }
  for (const report of reports) {
    timers.push(setInterval(report, REPORT_MS));
    report();
    await delay(REPORT_MS / reports.length);
  }
}

/** The caller's report, and that of the instances themselves. */
function reportsOf(service: Service, caller: string, isFailing: boolean): ServiceTraffic[] {
  const ids = busyIdsOf(service);
  const sample = trafficOf(service.name, `default/${caller}`, ids.length);
  const idOf = (name: string): string => ids[Number(name.split("-").at(-1))] ?? "";
  const failed = isFailing ? 10 : 0;
  const counts = {
    seconds: REPORT_MS / 1_000,
    endpoints: sample.endpoints.map((one) => ({ ...one, id: idOf(one.id), failed })),
    requests: sample.requests
      .map((row) => ({ ...row, endpoint: idOf(row.endpoint) }))
      .map((row) => (row.outcome === "success" ? row : { ...row, count: failed }))
      .filter(({ count }) => count > 0),
  };
  const lossy = isFailing ? addressesOf(service) : [];
  const packets = lossy.map((address) => ({ from: "", address, sent: 200, lost: 20 }));
  const routes = [
    { rule: "default", backend: "version=v1", succeeded: 38, failed, latencySumMs: 400 },
  ];
  const id = `spiffe://weir/ns/default/svc/${caller}`;
  const callers = [{ id, address: "", allowed: 100, refused: 0, audited: 0 }];
  return [
    { ...sample, ...counts, packets, routes } as ServiceTraffic,
    { ...EMPTY_INBOUND, namespace: "default", service: service.name, ...counts, callers },
  ];
}
