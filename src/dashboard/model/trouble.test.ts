import { expect, test } from "vitest";
import { withAlarms } from "./mesh.ts";
import { sortByProblems, summarizeMesh, summarizeProblems } from "./trouble.ts";

function aService(of: object = {}) {
  const states = { healthy: 3, unhealthy: 0, suspect: 0, draining: 0 };
  const service = {
    namespace: "default",
    name: "orders",
    instances: 3,
    balancing: "",
    callers: [],
  };
  return { ...service, ...states, ...of };
}

function aProblem(rule: string, more: object = {}) {
  const text = { what: "", why: "", fix: "", startedAtMs: 0 };
  return { rule, severity: "error", subject: "orders", isPresent: true, ...text, ...more } as const;
}

const FAILING = aProblem("service-errors", {
  evidence: {
    share: 0.2,
    operation: "GET /",
    cause: "500",
    durationMs: 178_000,
    sinceLastFailureMs: 2_000,
  },
});

const ENDED = {
  share: 0.26,
  operation: "",
  cause: "",
  durationMs: 30_000,
  sinceLastFailureMs: 45_000,
};

const OF_OPERATIONS = {
  share: 0.04,
  operation: "Pay",
  cause: "500",
  operations: [
    { name: "Pay", share: 1 },
    { name: "Export", share: 0.5 },
  ],
};

test.each([
  [{}, "fine", ""],
  [{ healthy: 2, draining: 1 }, "notice", "1 draining"],
  [{ healthy: 2, unhealthy: 1 }, "warning", "1 unhealthy"],
  [{ healthy: 0, unhealthy: 2, draining: 1 }, "error", "no usable instance"],
  [{ healthy: 0, suspect: 3 }, "warning", "3 without heartbeat"],
  [{ healthy: 0, instances: 0 }, "notice", "no instances"],
  [
    { healthy: 0, instances: 0, alarms: [aProblem("service-without-endpoints")] },
    "error",
    "no instances",
  ],
  [{ healthy: 0, instances: 0, isRouted: true }, "fine", ""],
  [
    { alarms: [aProblem("service-refused", { evidence: ENDED })] },
    "error",
    "26 % refused by the mesh for 30 s until 45 s ago",
  ],
  [
    {
      alarms: [aProblem("service-errors", { evidence: { share: 0.5, operation: "", cause: "" } })],
    },
    "error",
    "50 % fail since the problem began",
  ],
  [
    { alarms: [aProblem("service-errors", { evidence: OF_OPERATIONS })] },
    "error",
    "100 % of Pay requests fail since the problem began (500; also Export)",
  ],
  [{ hasEjected: true }, "notice", "callers have ejected an instance"],
  [{ attemptsFailedShare: 0.3 }, "notice", "30 % of attempts fail in the last 10–20 s"],
  [{ failedShare: 0.009 }, "fine", ""],
  [{ failedShare: 0.01 }, "notice", "1.0 % fail in the last 10–20 s"],
  [
    { healthy: 2, draining: 1, failedShare: 1, alarms: [FAILING] },
    "error",
    "20 % fail in the last 3 min (500), 1 draining",
  ],
])("a service with %o has the urgency %s and the text '%s'", (of, urgency, text) => {
  expect(summarizeProblems(aService(of))).toEqual({ urgency, text });
});

test("services are sorted by urgency, and then by name", () => {
  const services = [
    aService({ name: "c" }),
    aService({ name: "b", healthy: 2, unhealthy: 1 }),
    aService({ name: "a" }),
    aService({ name: "d", alarms: [FAILING] }),
  ];
  expect(sortByProblems(services).map(({ service }) => service.name)).toEqual(["d", "b", "a", "c"]);
});

const QUIET = { alarms: [], pending: [] };

test.each([
  [{}, QUIET, "no problems"],
  [{ healthy: 2, draining: 1 }, QUIET, "no problems"],
  [{ failedShare: 1 }, QUIET, "1 with failures"],
  [{ failedShare: 0.0001 }, QUIET, "1 with failures"],
  [{ attemptsFailedShare: 0.3 }, QUIET, "1 with failures"],
  [{ hasEjected: true }, QUIET, "1 with failures"],
  [{ alarms: [FAILING], failedShare: 0.5 }, QUIET, "1 with problems"],
  [{}, { alarms: [], pending: [aProblem("disk-full")] }, "1 problem in Check"],
  [{}, undefined, "alarms unknown"],
])("a mesh with %o and the report %j is summarized as '%s'", (of, report, text) => {
  expect(summarizeMesh([aService(), aService(of)], report)).toBe(text);
});

test("the dashboard shows the problems that the replica finds, even if a service has no current traffic", () => {
  const alarms = [aProblem("service-route-fails"), aProblem("service-slow", { isPresent: false })];
  const marked = withAlarms([aService({}), aService({ namespace: "shop" })], {
    alarms,
    pending: [FAILING],
  });
  expect(marked.map((one) => summarizeProblems(one).text)).toEqual([
    "alarm service-route-fails, 20 % fail in the last 3 min (500)",
    "",
  ]);
});
