import { beforeEach, expect, test } from "vitest";
import { FakeClock } from "../../../test/support/determinism/fake-clock.ts";
import { endpointNamed } from "../../../test/support/proxy/loads.ts";
import type { EndpointLoad } from "../../balancing/core/endpoint-load.ts";
import { serviceKey } from "../../shared/core/names.ts";
import { SessionDrains } from "./session-drains.ts";
import { UpstreamService } from "./upstream-service.ts";

const SETTINGS = {
  policy: "random",
  session: "cookie:cart",
  sessionDrainMs: 60_000,
  connectTimeoutMs: 1_000,
  requestTimeoutMs: 15_000,
  idleTimeoutMs: 300_000,
  retryAttempts: 2,
  maxConnectionsPerEndpoint: 256,
} as const;

const b = endpointNamed("b");
let clock: FakeClock;
let drains: SessionDrains;
let service: UpstreamService;
let idle: string[];

beforeEach(() => {
  clock = new FakeClock();
  drains = new SessionDrains(clock);
  service = new UpstreamService(serviceKey("default", "orders"), SETTINGS);
  idle = [];
  service.onIdle(({ id }) => idle.push(id));
});

function setState(state: "healthy" | "draining"): EndpointLoad {
  service.update([endpointNamed("a", { state }), b]);
  drains.follow(service);
  const load = service.loadOf("a");
  if (load === undefined) throw new Error("a is listed");
  return load;
}

function request(load: EndpointLoad): void {
  service.begin(load, clock.nowMs());
  service.end(load, "success", clock.nowMs(), clock.nowMs());
}

test("a draining endpoint keeps its sticky sessions until the session drain time ends", () => {
  const load = setState("draining");
  expect(service.takesSessions(load)).toBe(true);
  expect(service.inFlightOf("a", load.endpoint.registrationId)).toBe(1);
  request(load);
  expect(idle).toEqual([]);
  clock.advance(60_000);
  expect(service.takesSessions(load)).toBe(false);
  expect(service.inFlightOf("a", load.endpoint.registrationId)).toBe(0);
  expect(idle).toEqual(["a"]);
});

test("a caller that first sees an endpoint in maintenance sends it no sessions", () => {
  service.update([{ ...endpointNamed("a", { state: "draining" }), isInMaintenance: true }, b]);
  drains.follow(service);
  expect([...service.loads].map((load) => service.takesSessions(load))).toEqual([false, true]);
});

test("a draining endpoint is idle only when its last request ends, even after the session drain time", () => {
  const load = setState("draining");
  service.begin(load, 0);
  clock.advance(60_000);
  expect(idle).toEqual([]);
  service.end(load, "success", 0, clock.nowMs());
  expect(idle).toEqual(["a"]);
});

test("a second drain restarts the session drain time", () => {
  setState("draining");
  clock.advance(50_000);
  setState("healthy");
  const load = setState("draining");
  clock.advance(50_000);
  expect(service.takesSessions(load)).toBe(true);
  expect(idle).toEqual([]);
  clock.advance(10_000);
  expect(idle).toEqual(["a"]);
});

test("without a session drain time, sessions leave a draining endpoint immediately", () => {
  service.setSettings({ ...SETTINGS, sessionDrainMs: 0 });
  const load = setState("draining");
  expect(service.takesSessions(load)).toBe(false);
  request(load);
  expect(idle).toEqual(["a"]);
});
