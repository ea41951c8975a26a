import * as fc from "fast-check";
import { expect, test } from "vitest";
import { PROPERTY_SEED } from "../../../test/support/harness/property-seed.ts";
import {
  arbitraryLocations,
  arbitraryMatches,
  compileRouteSpec,
  routeDecisionFor,
  SAMPLE_REQUESTS,
  type SampleRequest,
} from "../../../test/support/mesh/generated-routes.ts";
import { checkArrival, type RequestWithPath } from "./arrival-check.ts";
import type { HeaderChanges } from "./message-changes.ts";
import { decodeView, encodeView, filterName, type RequestView, viewOf } from "./request-view.ts";
import type { RouteSpec } from "./route-spec.ts";
import type { ServiceRules } from "./service-rules.ts";

const networks = { allow: ["10.0.0.0/8"] };
const FACTS = { caller: () => "", isFromProxy: true, isServedHere: () => true };

const rule = fc.record(
  {
    matches: arbitraryMatches,
    networks: fc.constant(networks),
    rewrite: fc.constantFrom({ path: "/a/b" }, { path: "/b" }, { host: "a.test" }),
    requestHeaders: fc.constantFrom({ remove: ["v"] }, { set: { v: "1" } }, { add: { v: "12" } }),
  },
  { requiredKeys: ["matches"] },
);
const prefixRule = fc.record({
  matches: fc.constantFrom("/a", "/b").map((prefix) => [{ path: { prefix } }]),
  rewrite: fc.record({ prefix: fc.constantFrom("/", "/a", "/a/b") }),
});
const guard = fc.record(
  { matches: arbitraryLocations, except: arbitraryLocations, networks: fc.constant(networks) },
  { requiredKeys: ["networks"] },
);
const routes: fc.Arbitrary<RouteSpec> = fc.record({
  rules: fc.array(fc.oneof(rule, rule, prefixRule), { minLength: 1, maxLength: 4 }),
  guards: fc.array(guard, { minLength: 1, maxLength: 2 }),
});

function requestOf(host: string, path: string, method: string, v: string): RequestWithPath {
  return { host, path, method, header: (name) => (name === "v" ? v : "") };
}

function changedValue(v: string, changes: HeaderChanges | undefined): string {
  const kept = changes?.removed.has("v") ? "" : v;
  return [kept, ...(changes?.added.map(([, value]) => value) ?? [])].filter(Boolean).join(", ");
}

/** Returns what an honest caller checks and sends; `undefined` if it refuses the request. */
function send(rules: ServiceRules, sample: SampleRequest) {
  const { host, method = "GET", v = "" } = sample;
  const decision = routeDecisionFor(rules, sample);
  const { backend, changes, path, handling } = decision;
  if (backend.status !== undefined) return undefined;
  const view = viewOf(rules, requestOf(host, "", method, v), decision, "");
  return {
    arrived: requestOf(changes?.host ?? host, path, method, changedValue(v, changes?.request)),
    view: decodeView(encodeView(view)),
    filters: (handling.filters ?? []).map(filterName),
  };
}

test("an instance requires the same filters as the caller has run, and forwards the request unchanged", async () => {
  const property = fc.property(routes, (route) => {
    const rules = compileRouteSpec(route);
    for (const sample of SAMPLE_REQUESTS) {
      const sent = send(rules, sample);
      if (sent === undefined) continue;
      const check = checkArrival(rules, sent.arrived, sent.view, FACTS);
      const v = sent.arrived.header("v");
      const found = [check?.filters.map(filterName), check?.path, changedValue(v, check?.changes)];
      const wanted = [sent.filters, sent.arrived.path, v];
      if (String(found) !== String(wanted)) expect(found, JSON.stringify(sample)).toEqual(wanted);
    }
  });
  await fc.assert(property, { seed: PROPERTY_SEED, numRuns: 60 });
});

test("a forged view yields only what an honest caller gets, or what the request gets without a view", async () => {
  const sample = fc.constantFrom(...SAMPLE_REQUESTS);
  const tries = fc.array(fc.tuple(sample, sample, fc.nat(7)), { minLength: 100, maxLength: 100 });
  let believedCount = 0;
  const property = fc.property(routes, tries, (route, all) => {
    const rules = compileRouteSpec(route);
    for (const [claimed, other, mix] of all) {
      const honest = send(rules, claimed)?.arrived;
      const { method = "GET", v = "" } = claimed;
      // Each part of the request is either what the view leads to, or something else.
      const arrived = requestOf(
        mix & 1 ? other.host : (honest?.host ?? claimed.host),
        mix & 2 || !honest ? `${other.path}?v=${v}` : honest.path,
        method,
        mix & 4 ? (other.v ?? "") : (honest?.header("v") ?? ""),
      );
      const path = `${claimed.path}?v=${v}`;
      const view: RequestView = {
        host: claimed.host,
        path,
        headers: [["v", v]],
        client: "",
        delegated: [],
      };
      const outcomeOf = (given: RequestView | undefined): string => {
        const check = checkArrival(rules, arrived, given, FACTS);
        const value = changedValue(arrived.header("v"), check?.changes);
        return String([arrived.host, check?.path, value, check?.filters.map(filterName)]);
      };
      const outcome = outcomeOf(view);
      if (outcome === outcomeOf(undefined)) continue;
      believedCount += 1;
      const offered = [claimed.host, arrived.host].flatMap((host) =>
        [v, arrived.header("v"), "", "1", "12"].flatMap((value) => {
          const decision = routeDecisionFor(rules, { ...claimed, host, header: value });
          const { changes, handling, backend } = decision;
          const header = changedValue(value, changes?.request);
          const filters = (handling.filters ?? []).map(filterName);
          return backend.status
            ? []
            : String([changes?.host ?? host, decision.path, header, filters]);
        }),
      );
      expect(offered, JSON.stringify({ route, claimed, other, mix })).toContain(outcome);
    }
  });
  await fc.assert(property, { seed: PROPERTY_SEED, numRuns: 100, endOnFailure: true });
  expect(believedCount).toBeGreaterThan(100);
});
