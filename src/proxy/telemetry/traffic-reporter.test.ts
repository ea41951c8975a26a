import { expect, test } from "vitest";
import { seededRandom } from "../../../test/support/determinism/seeded-random.ts";
import { endpointNamed } from "../../../test/support/proxy/loads.ts";
import { serviceKey } from "../../shared/core/names.ts";
import { trafficFromWire, trafficToWire } from "../../telemetry/wire/traffic.ts";
import { UpstreamService } from "../upstream/upstream-service.ts";
import { TrafficReporter } from "./traffic-reporter.ts";

function anUpstream(): UpstreamService {
  return new UpstreamService(serviceKey("default", "orders"), {
    policy: "round_robin",
    connectTimeoutMs: 1_000,
    requestTimeoutMs: 15_000,
    idleTimeoutMs: 300_000,
    retryAttempts: 2,
    maxConnectionsPerEndpoint: 256,
  });
}

test("the requests of a removed endpoint are reported exactly once", () => {
  const service = anUpstream();
  const reporter = new TrafficReporter();
  const told = () =>
    reporter
      .take([service], [])
      .flatMap(({ endpoints }) =>
        endpoints.map(({ id, succeeded, inFlight }) => `${id} ${succeeded} ${inFlight}`),
      );
  service.update([endpointNamed("a")]);
  const load = service.pick(0, seededRandom(1), 0, []);
  if (load === undefined) throw new Error(service.whyEmpty());
  service.begin(load, 0);
  expect(told()).toEqual(["a 0 1"]);
  service.update([]);
  service.end(load, "success", 0, 5);
  expect(told()).toEqual(["a 1 0"]);
  expect(told()).toEqual([]);
});

test.each([
  [0, "", undefined],
  [1, "shop/s0", undefined],
  [2, "", ["shop/s0", "shop/s1"]],
  [17, "", undefined],
])("an agent with %i services reports the source %j, and %j", (length, source, possibleSources) => {
  const service = anUpstream();
  service.update([endpointNamed("a")]);
  const load = service.pick(0, seededRandom(1), 0, []);
  if (load === undefined) throw new Error(service.whyEmpty());
  service.begin(load, 0);
  const own = Array.from({ length }, (_, i) => `shop/s${i}`);
  const sent = trafficToWire(new TrafficReporter().take([service], own));
  expect(trafficFromWire(sent)).toMatchObject([{ source, possibleSources }]);
});
