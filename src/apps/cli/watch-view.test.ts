import { beforeEach, expect, test } from "vitest";
import { EndpointSet } from "../../discovery/core/endpoint-set.ts";
import type { EndpointsUpdate } from "../../discovery/core/update.ts";
import { EMPTY_DIGEST } from "../../shared/core/digest.ts";
import type { Endpoint, EndpointRemoval } from "../../shared/core/endpoint.ts";
import { type Metadata, NO_LOCALITY } from "../../shared/core/instance.ts";
import type { InstanceId, RegistrationId } from "../../shared/core/names.ts";
import { type WatchEvent, WatchView } from "./watch-view.ts";

let view: { apply(update: EndpointsUpdate): WatchEvent[] };

/** Creates a WatchView that is fed through an EndpointSet, as in the real client. */
function viewOf(filter: Metadata): typeof view {
  const [set, shown] = [new EndpointSet(), new WatchView(filter)];
  return {
    apply(update) {
      const { outcome } = set.apply({ ...update, fromVersion: set.version ?? 0 }, 1);
      return outcome === "applied" ? shown.apply(set.endpoints(), update) : [];
    },
  };
}

beforeEach(() => {
  view = viewOf(new Map());
});

function endpoint(id: string, changes: Partial<Endpoint> = {}): Endpoint {
  return {
    id: id as InstanceId,
    registrationId: "r1" as RegistrationId,
    address: { kind: "ip", value: "127.0.0.1" },
    ports: [{ name: "http", port: 80, protocol: "http1" }],
    weight: 100,
    priority: 0,
    locality: NO_LOCALITY,
    state: "healthy",
    metadata: new Map(),
    hash: 1n,
    operatorRevision: 0,
    ...changes,
  };
}

function removal(id: string, reason: EndpointRemoval["reason"]): EndpointRemoval {
  return { id: id as InstanceId, registrationId: "r1" as RegistrationId, reason };
}

function update(changes: Partial<EndpointsUpdate>): EndpointsUpdate {
  return {
    type: "endpoints",
    kind: "delta",
    namespace: "default",
    service: "orders",
    fromVersion: 1,
    version: 2,
    chunk: 0,
    isLastChunk: true,
    settled: true,
    exists: true,
    upserts: [],
    removals: [],
    digest: EMPTY_DIGEST,
    ...changes,
  };
}

/** Formats events as `+a already registered` or `-b expired`. */
function notes(events: readonly WatchEvent[]): string[] {
  const signs = { added: "+", changed: "~", removed: "-" };
  return events.map(({ kind, endpoint: { id }, reason }) => `${signs[kind]}${id} ${reason}`);
}

function snapshot(...upserts: Endpoint[]): EndpointsUpdate {
  return update({ kind: "snapshot", upserts });
}

test('`weir watch` marks only the endpoints of the first snapshot as "already registered"', () => {
  expect(notes(view.apply(snapshot(endpoint("a"))))).toEqual(["+a already registered"]);
  expect(notes(view.apply(update({ upserts: [endpoint("b")] })))).toEqual(["+b registered"]);
});

test("`weir watch` reports an endpoint as newly registered if its service did not exist at the start", () => {
  view.apply(update({ kind: "absent", exists: false }));
  expect(notes(view.apply(update({ upserts: [endpoint("a")] })))).toEqual(["+a registered"]);
});

test("`weir watch` reports the reason for an endpoint's removal", () => {
  view.apply(snapshot(endpoint("a")));
  const events = view.apply(update({ removals: [removal("a", "expired")] }));
  expect(notes(events)).toEqual(["-a expired"]);
});

test.each<{ changes: Partial<Endpoint>; says: string }>([
  { changes: { state: "draining" }, says: "healthy -> draining" },
  { changes: { weight: 50 }, says: "weight 100 -> 50" },
  { changes: { priority: 1 }, says: "priority 0 -> 1" },
  { changes: { registrationId: "r2" as RegistrationId }, says: "a new process" },
  {
    changes: { address: { kind: "ip", value: "127.0.0.2" } },
    says: "address 127.0.0.1:80 -> 127.0.0.2:80",
  },
  { changes: { hash: 2n }, says: "labels, ports or locality" },
  { changes: { state: "unhealthy", weight: 0 }, says: "healthy -> unhealthy, weight 100 -> 0" },
])("a change event describes the change: $says", ({ changes, says }) => {
  view.apply(snapshot(endpoint("a")));
  expect(notes(view.apply(update({ upserts: [endpoint("a", { hash: 3n, ...changes })] })))).toEqual(
    [`~a ${says}`],
  );
});

test("after a reconnection, WatchView reports only the differences in the new snapshot", () => {
  view.apply(snapshot(endpoint("a"), endpoint("b"), endpoint("c")));
  const events = view.apply(
    snapshot(endpoint("a"), endpoint("b", { weight: 1, hash: 2n }), endpoint("d")),
  );
  expect(notes(events)).toEqual(["-c no longer listed", "~b weight 100 -> 1", "+d registered"]);
});

test("`weir watch` does not report a missing endpoint as removed while the server is unsettled", () => {
  view.apply(snapshot(endpoint("a")));
  expect(view.apply(update({ kind: "snapshot", settled: false }))).toEqual([]);
  expect(view.apply(update({ kind: "absent", settled: false }))).toEqual([]);
  expect(notes(view.apply(update({ kind: "absent" })))).toEqual(["-a no longer listed"]);
});

test("WatchView reports a chunked snapshot after its last chunk", () => {
  const first = update({ kind: "snapshot", isLastChunk: false, upserts: [endpoint("a")] });
  const last = update({ kind: "snapshot", chunk: 1, upserts: [endpoint("b")] });
  expect(view.apply(first)).toEqual([]);
  expect(notes(view.apply(last))).toEqual(["+a already registered", "+b already registered"]);
});

test("`weir watch` with a label filter reports an endpoint as removed when it loses the label", () => {
  const labelled = new Map([["version", "v2"]]);
  view = viewOf(labelled);
  const events = view.apply(
    snapshot(endpoint("a", { metadata: labelled, hash: 2n }), endpoint("b")),
  );
  expect(notes(events)).toEqual(["+a already registered"]);
  expect(notes(view.apply(update({ upserts: [endpoint("a")] })))).toEqual([
    "-a its labels no longer match",
  ]);
});

test("`weir watch` reports a replaced process as a removal followed by an addition", () => {
  view.apply(snapshot(endpoint("a")));
  const upserts = [endpoint("a", { registrationId: "r2" as RegistrationId, hash: 2n })];
  const events = view.apply(update({ upserts, removals: [removal("a", "superseded")] }));
  expect(notes(events)).toEqual(["-a superseded", "+a registered"]);
});
