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
  tracker.selected(false);
  return tracker;
}

test.each<[string, EndpointState]>([
  ["soon", "draining"],
  ["-1", "draining"],
  ["1000", "unhealthy"],
])("the label %s on an endpoint that is %s holds no requests", (value, state) => {
  expect(trackerOf(labelled(value, state)).awaited).toBeUndefined();
});

test.each([
  ["1000", 1_000],
  ["Infinity", 300_000],
])("a hold of %s outlasts the registration, and ends after %d ms", (value, endMs) => {
  const tracker = trackerOf(labelled(value));
  tracker.update([], 10);
  tracker.selected(false);
  expect([tracker.expire(endMs - 1), tracker.awaited?.id]).toEqual([false, "o-1"]);
  expect([tracker.expire(endMs), tracker.awaited]).toEqual([true, undefined]);
});

test("an endpoint that stays registered beyond its hold becomes a last resort again", () => {
  const endpoint = labelled("1000");
  const tracker = trackerOf(endpoint);
  tracker.update([endpoint], 900);
  expect(tracker.isStopping(endpoint)).toBe(true);
  tracker.expire(1_000);
  tracker.selected(false);
  expect([tracker.isStopping(endpoint), tracker.awaited]).toEqual([false, undefined]);
});

test("a failure after a completed restart holds no requests", () => {
  const tracker = trackerOf(labelled("1000"));
  tracker.update([], 10);
  tracker.selected(true);
  tracker.selected(false);
  expect(tracker.awaited).toBeUndefined();
});
