import { expect, test } from "vitest";
import {
  emptyHistory,
  type History,
  type InstanceListRecord,
  type ProcessRecord,
} from "../history.ts";
import { checkHistory } from "./check-history.ts";

/** Builds a span in milliseconds from times in seconds. */
const span = (from: number, to = from) => ({ startMs: from * 1_000, endMs: to * 1_000 });
const by = (replica: string, at: number) => ({ replica, ...span(at) });

/** A partition from 100 s to 200 s. All guarantees apply again at 233 s. */
const SPLIT = { name: "split", ...span(100, 200) };

function aProcess(port: number, readyAt: number, more: Partial<ProcessRecord> = {}): ProcessRecord {
  const times = { startedMs: readyAt * 1_000, readyMs: readyAt * 1_000 };
  return { service: "s", id: `s-${port}`, port, way: "agent", reports: [], ...times, ...more };
}

/** A Consul client whose heartbeats are confirmed every 5 s, except during the gap. */
function reporting(port: number, [gapFrom, gapTo] = [0, 0]): ProcessRecord {
  const times = Array.from({ length: 80 }, (_, at) => 5 * at);
  const reports = times.filter((at) => at <= gapFrom || at >= gapTo).map((at) => by("r1", at));
  return aProcess(port, 0, { way: "consul-ttl", leaseMs: 15_000, reports });
}

function aView(
  at: number,
  serving: number[],
  more: Partial<InstanceListRecord> = {},
): InstanceListRecord {
  return {
    viewer: "r1",
    registry: "weir",
    service: "s",
    serving,
    failing: [],
    ...span(at),
    ...more,
  };
}

const failed = (at: number) => ({ caller: "c", service: "s", failure: "502", ...span(at) });
const stamped = (at: number, stamp: number) => ({ caller: "c", service: "s", stamp, ...span(at) });
const change = (at: number, stamp: number) => ({ service: "s", stamp, ...span(at) });
const stampAt = (viewer: string, stamp: number) => ({ viewer, service: "s", stamp, ...span(300) });
const atEnd = (...views: InstanceListRecord[]) => ({ last: { views, stamps: [] } });

const FIRST = aProcess(1, 0);
const GONE = aProcess(2, 0, { stoppedMs: 150_000, deregistered: by("r2", 150) });
const SUCCESSOR = aProcess(2, 150, { id: FIRST.id });
const CHECKED = aProcess(2, 150, { way: "consul-http", reports: [by("r2", 150)] });
const WIPE = { name: "wipe", wipes: "r2", ...span(160, 170) };
const { readyMs: _, ...UNREADY } = FIRST;

function lawsBrokenBy(history: Partial<History>): string[] {
  const whole = { ...emptyHistory(), faults: [SPLIT], processes: [FIRST], ...history };
  return [...new Set(checkHistory(whole).map(({ law }) => law))];
}

test.each<[string, string, Partial<History>]>([
  ["request-failed", "a request fails in a partition", { requests: [failed(150)] }],
  [
    "request-failed",
    "a caller does not know what is ready",
    { processes: [aProcess(1, 149)], requests: [failed(150)] },
  ],
  [
    "request-failed",
    "a caller that is cut off forgets",
    { faults: [{ ...SPLIT, cutsOff: ["c"] }], requests: [failed(150)] },
  ],
  ["service-denied", "a list is empty", { views: [aView(150, [])] }],
  [
    "service-denied",
    "a list is empty after a deploy",
    { processes: [aProcess(1, 120)], views: [aView(150, [])] },
  ],
  [
    "service-denied",
    "a list is empty after all replicas were killed",
    { faults: [{ ...SPLIT, isTotal: true }], views: [aView(220, [])] },
  ],
  [
    "instance-missing",
    "a list lacks one of two",
    { processes: [FIRST, reporting(2)], views: [aView(150, [1])] },
  ],
  [
    "instance-missing",
    "an older process keeps the id",
    { processes: [FIRST, SUCCESSOR], views: [aView(240, [1])] },
  ],
  [
    "instance-critical",
    "a reporting instance is critical",
    { processes: [reporting(1)], views: [aView(150, [], { failing: [1] })] },
  ],
  [
    "instance-denied",
    "a report gets 404",
    { processes: [reporting(1)], denials: [{ port: 1, ...by("r1", 151) }] },
  ],
  [
    "instance-back",
    "what was deregistered is listed",
    { processes: [FIRST, GONE], views: [aView(240, [1, 2])] },
  ],
  [
    "view-refused",
    "a replica refuses without a fault",
    { views: [aView(50, [], { refusal: "503" })] },
  ],
  [
    "change-refused",
    "a change fails without a fault",
    { changes: [{ ...change(50, 1), failure: "no" }] },
  ],
  [
    "change-lost",
    "a caller lacks a change",
    { changes: [change(10, 1), change(20, 2)], requests: [stamped(150, 1)] },
  ],
  [
    "change-lost",
    "a deleted Route is back",
    { changes: [change(10, 1), change(20, 0)], requests: [stamped(150, 1)] },
  ],
  [
    "change-lost",
    "a replica lacks a change",
    { changes: [change(150, 1)], last: { views: [], stamps: [stampAt("r1", 0)] } },
  ],
  [
    "change-undone",
    "a caller goes back",
    { changes: [change(110, 1), change(120, 2)], requests: [stamped(130, 2), stamped(140, 1)] },
  ],
  [
    "end-missing",
    "an instance is lost for good",
    { processes: [FIRST, reporting(2, [100, 400])], ...atEnd(aView(300, [1])) },
  ],
  [
    "end-stale",
    "a crashed process is served",
    { processes: [FIRST, aProcess(2, 0, { stoppedMs: 1 })], ...atEnd(aView(300, [1, 2])) },
  ],
  ["end-unanswered", "a replica stays incomplete", atEnd(aView(300, [1], { isPartial: true }))],
  [
    "end-disagreement",
    "lists differ",
    atEnd(aView(300, [1]), aView(300, [1], { viewer: "r2", failing: [2] })),
  ],
  [
    "end-disagreement",
    "Routes differ",
    {
      changes: [{ ...change(150, 1), failure: "late" }],
      last: { views: [], stamps: [stampAt("r1", 0), stampAt("r2", 1)] },
    },
  ],
  ["never-ready", "a deploy hangs", { processes: [UNREADY] }],
  ["program-ended", "a replica crashes", { exits: [{ atMs: 1, program: "r1", exit: 1 }] }],
])("the history checker reports the violation %s when %s", (law, _, history) => {
  expect(lawsBrokenBy(history)).toEqual([law]);
});

test.each<[string, Partial<History>]>([
  ["a replica refuses in a partition", { views: [aView(150, [], { refusal: "503" })] }],
  [
    "an instance is critical after it stalled",
    { stalls: [span(140, 148)], views: [aView(150, [], { failing: [1] })] },
  ],
  [
    "a list is short after all replicas were killed",
    {
      faults: [{ ...SPLIT, isTotal: true }],
      processes: [FIRST, aProcess(2, 0)],
      views: [aView(220, [1])],
    },
  ],
  ["a list says that it is incomplete", { views: [aView(150, [], { isPartial: true })] }],
  [
    "one side lacks what the other registered",
    { processes: [FIRST, aProcess(2, 120)], views: [aView(220, [1])] },
  ],
  [
    "one side lists what the other deregistered",
    { processes: [FIRST, GONE], views: [aView(220, [1, 2])] },
  ],
  [
    "an instance is critical whose reports failed",
    { processes: [reporting(1, [110, 140])], views: [aView(150, [], { failing: [1] })] },
  ],
  [
    "a caller that is cut off misses a deploy",
    {
      faults: [{ ...SPLIT, cutsOff: ["c"] }],
      processes: [aProcess(1, 120)],
      requests: [failed(150)],
    },
  ],
  [
    "a request goes to a caller that is down",
    { faults: [{ ...SPLIT, stops: ["c"] }], requests: [failed(150)] },
  ],
  [
    "a registration is lost with the only disk that had it",
    { faults: [SPLIT, WIPE], processes: [FIRST, CHECKED], ...atEnd(aView(300, [1])) },
  ],
  [
    "a change without an answer takes effect late",
    {
      changes: [{ ...change(110, 1), failure: "late" }, change(120, 2)],
      requests: [stamped(130, 2), stamped(300, 1)],
    },
  ],
  [
    "the later process has the id",
    { processes: [FIRST, SUCCESSOR], views: [aView(240, [2])], ...atEnd(aView(300, [2])) },
  ],
])("the history checker reports no violation when %s", (_, history) => {
  expect(lawsBrokenBy(history)).toEqual([]);
});

test("the history checker reports a failed recovery step as a violation", () => {
  const step = { name: "a machine returns", startMs: 0, endMs: 1 };
  const recoveries = [step, { ...step, failure: "it accepted a change" }];
  expect(checkHistory({ ...emptyHistory(), recoveries })).toMatchObject([
    { law: "recovery-failed" },
  ]);
});
