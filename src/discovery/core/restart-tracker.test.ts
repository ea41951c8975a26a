import { expect, test } from "vitest";
import { endpointAtPort } from "../../../test/support/proxy/proxy.ts";
import type { Endpoint, EndpointState } from "../../shared/core/endpoint.ts";
import { RestartTracker } from "./restart-tracker.ts";

const labelled = (value: string, state: EndpointState = "draining"): Endpoint => ({
  ...endpointAtPort("o-1", 80),
  state,
  metadata: new Map([["weir-hold", value]]),
});

function trackerOf(endpoint: Endpoint): RestartTracker {
  const tracker = new RestartTracker();
  tracker.update([endpoint], 0);
  return tracker;
}

test.each<[string, EndpointState]>([
  ["soon", "draining"],
  ["-1", "draining"],
  ["1000", "unhealthy"],
])("the label %s on an endpoint that is %s holds no requests", (value, state) => {
  expect(trackerOf(labelled(value, state)).awaited).toEqual([]);
});

test.each([
  ["1000", 1_000],
  ["Infinity", 300_000],
])("a hold of %s outlasts the registration, and ends after %d ms", (value, endMs) => {
  const tracker = trackerOf(labelled(value));
  tracker.update([], 10);
  expect([tracker.expire(endMs - 1), tracker.awaited[0]?.id]).toEqual([false, "o-1"]);
  expect([tracker.expire(endMs), tracker.awaited]).toEqual([true, []]);
});

test("an endpoint that stays registered beyond its hold becomes a last resort again", () => {
  const endpoint = labelled("1000");
  const tracker = trackerOf(endpoint);
  tracker.update([endpoint], 900);
  expect(tracker.isStopping(endpoint)).toBe(true);
  tracker.expire(1_000);
  expect([tracker.isStopping(endpoint), tracker.awaited]).toEqual([false, []]);
});

test("a failure after a completed restart holds no requests", () => {
  const tracker = trackerOf(labelled("1000"));
  tracker.update([endpointAtPort("o-2", 81)], 10);
  tracker.update([], 20);
  expect(tracker.awaited).toEqual([]);
});

test("a busy endpoint remains a last resort, and its hold starts again when it stops", () => {
  const busy = labelled("1000,busy");
  const tracker = trackerOf(busy);
  expect([tracker.isStopping(busy), tracker.awaited]).toEqual([false, [busy]]);
  tracker.update([labelled("1000")], 900);
  expect(tracker.nextExpiryMs).toBe(1_900);
});

test("a replica ends the hold that it reported, but not one that the caller saw itself", () => {
  const [late, early] = [new RestartTracker(), trackerOf(labelled("1000"))];
  const countsAfter = (reported: Endpoint[]) =>
    [late, early].map((tracker) => {
      tracker.update([], 10, reported);
      return tracker.awaited.length;
    });
  expect(countsAfter([labelled("1000")])).toEqual([1, 1]);
  expect(countsAfter([])).toEqual([0, 1]);
});
