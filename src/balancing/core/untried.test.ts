import { expect, test } from "vitest";
import { seededRandom } from "../../../test/support/determinism/seeded-random.ts";
import { endpointNamed, equalLoads } from "../../../test/support/proxy/loads.ts";
import { isUsable } from "./candidates.ts";
import { EndpointLoad } from "./endpoint-load.ts";
import { pickUntried } from "./untried.ts";

const random = seededRandom(1);

test("a retry picks the only untried endpoint, or none if all were tried", () => {
  const loads = equalLoads(5);
  const tried = loads.filter(({ endpoint }) => endpoint.id !== "e3");
  expect(pickUntried(loads, tried, random)?.endpoint.id).toBe("e3");
  expect(pickUntried(loads, loads, random)).toBeUndefined();
});

test("a retry prefers the least loaded untried endpoint, and uses a backup only as a last resort", () => {
  const [a, b] = equalLoads(2);
  const backup = new EndpointLoad(endpointNamed("backup", { priority: 1 }));
  if (a === undefined || b === undefined) throw new Error("two loads expected");
  a.inFlight = 7;
  b.inFlight = 5;
  expect(pickUntried([a, b, backup], [], random)).toBe(b);
  expect(pickUntried([a, b, backup], [b], random)).toBe(a);
  expect(pickUntried([a, b, backup], [a, b], random)).toBe(backup);
});

test("a retry chooses randomly among equally loaded endpoints", () => {
  const loads = equalLoads(3);
  const picked = new Set(Array.from({ length: 50 }, () => pickUntried(loads, [], random)));
  expect(picked.size).toBe(3);
});

test("a backup endpoint is usable, but a draining, unhealthy or zero-weight endpoint is not", () => {
  const loads = [
    endpointNamed("backup", { priority: 5 }),
    endpointNamed("draining", { state: "draining" }),
    endpointNamed("unhealthy", { state: "unhealthy" }),
    endpointNamed("weightless", { weight: 0 }),
  ].map((endpoint) => new EndpointLoad(endpoint));
  expect(loads.filter(isUsable).map(({ endpoint }) => endpoint.id)).toEqual(["backup"]);
});
