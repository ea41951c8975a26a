import { expect, test } from "vitest";
import {
  type FactsChange,
  withAgents,
  withBus,
  withCertificate,
  withCluster,
  withMember,
  withPolicyStore,
  withServer,
  withServices,
} from "../../../../../test/support/check/changes.ts";
import { aBusSummary, aClusterMember } from "../../../../../test/support/check/cluster.ts";
import {
  anInstanceListing,
  aService,
  CHECK_TIME_MS,
  healthyFacts,
} from "../../../../../test/support/check/facts.ts";
import { withClosedPort } from "../../../../../test/support/check/status-faults.ts";
import type { MeshFacts, ServiceMeasurements } from "../../../../diagnosis/facts.ts";
import { ALARM_RULES } from "../alarm-rules.ts";
import type { AlarmNotice } from "./alarm.ts";
import { AlarmTracker, type RuleSettings } from "./alarm-tracker.ts";
import { MissingAgentTracker } from "./missing-agents.ts";
import { noticeText, noticeTitle, shortNoticeText } from "./notice-text.ts";

const DAY_MS = 86_400_000;

const CA = {
  rootExpiresAtMs: CHECK_TIME_MS + 61 * DAY_MS,
  isOwnRoot: false,
  bearerTokens: [],
  unrenewed: [],
};

const TOKEN = {
  id: "a",
  name: "prometheus",
  expiresAtMs: CHECK_TIME_MS + DAY_MS,
  lifeMs: 30 * DAY_MS,
};

const HEALTHY = {
  ...withCertificate({ validUntilMs: CHECK_TIME_MS + 15 * DAY_MS })(healthyFacts()),
  ca: CA,
};

const INCIDENT = {
  failures: 200,
  total: 1_000,
  durationMs: 9_000,
  sinceLastFailureMs: 0,
  missingSuccesses: 42,
  operation: "GET /a",
  cause: "500",
};

const ORDERS: ServiceMeasurements = {
  usableCount: 2,
  isPlannedOutage: false,
  hasFailingCallers: false,
  incidents: {},
};

const LOST = { lostAgents: [{ id: "web", peer: "p", lagMs: 0 }] };

/** Applies `changes` to the healthy facts, and returns only the fields that differ. */
function changed(...changes: FactsChange[]): Partial<MeshFacts> {
  const facts = changes.reduce((well, change) => change(well), HEALTHY as ReturnType<FactsChange>);
  return Object.fromEntries(
    Object.entries(facts).filter(([key, value]) => value !== Reflect.get(HEALTHY, key)),
  );
}

const UNSETTLED = changed(withServer({ isSettled: false }));

function withService(more: Partial<ServiceMeasurements>, ids = ["a", "b"]) {
  return changed(
    withServices(
      aService(
        ids.map((id) => anInstanceListing({ id })),
        { measured: { ...ORDERS, ...more } },
      ),
    ),
  );
}

function aTracker(settings: Readonly<Record<string, RuleSettings>> = {}): AlarmTracker<MeshFacts> {
  return new AlarmTracker({ rules: ALARM_RULES, settings, resolveAfterMs: 60_000 });
}

/**
 * Evaluates each phase's facts every five seconds, as a replica does.
 * @returns `SECONDS +RULE SUBJECT` for each started alarm, and the same with `-` for each resolved alarm
 */
function changesOf(
  tracker: AlarmTracker<MeshFacts>,
  phases: readonly (readonly [seconds: number, facts: Partial<MeshFacts>])[],
): string[] {
  const changes: string[] = [];
  let known: string[] = [];
  let nowMs = 0;
  for (const [seconds, facts] of phases) {
    for (const endMs = nowMs + seconds * 1_000; nowMs < endMs; nowMs += 5_000) {
      tracker.observe(tracker.judge({ ...HEALTHY, ...facts }), nowMs, nowMs);
      const present = tracker.alarms.map(({ rule, subject }) => `${rule} ${subject}`);
      const at = nowMs / 1_000;
      changes.push(...present.filter((one) => !known.includes(one)).map((one) => `${at} +${one}`));
      changes.push(...known.filter((one) => !present.includes(one)).map((one) => `${at} -${one}`));
      known = present;
    }
  }
  return changes;
}

test.each<[string, Partial<MeshFacts>, string]>([
  ["no healthy instance", withService({ usableCount: 0 }), "30 +service-without-endpoints orders"],
  ["failures", withService({ incidents: { failed: INCIDENT } }), "60 +service-errors orders"],
  [
    "no healthy instance, so that all requests fail",
    withService({ usableCount: 0, incidents: { failed: INCIDENT } }),
    "30 +service-without-endpoints orders",
  ],
  [
    "a Route to no instance",
    { failingRoutes: [{ name: "web", problems: [""] }] },
    "30 +service-route-fails web",
  ],
  [
    "a bypassed guard",
    { bypassedRoutes: [{ name: "edge", problems: [""] }] },
    "30 +route-guard-bypassed edge",
  ],
  ["refusals", withService({ incidents: { refused: INCIDENT } }), "60 +service-refused orders"],
  [
    "refusals at a gateway",
    { routedOnly: [{ name: "edge", incidents: { refused: INCIDENT } }] },
    "60 +service-refused edge",
  ],
  [
    "callers that leave",
    withService({ incidents: { abandoned: INCIDENT } }),
    "60 +service-abandoned orders",
  ],
  [
    "dropped connections",
    withService({ incidents: { broken: INCIDENT } }),
    "60 +service-drops-connections orders",
  ],
  [
    "calls to a misspelled name",
    { unknownServices: [{ name: "odrers", count: 5, source: "" }] },
    "60 +service-unknown odrers",
  ],
  ["latency", withService({ incidents: { slow: INCIDENT } }), "300 +service-slow orders"],
  [
    "a closed port of a missing service",
    changed(withClosedPort("db", false)),
    "30 +service-without-endpoints db",
  ],
  [
    "a closed port of a healthy service",
    changed(withClosedPort("orders", true)),
    "60 +service-port-closed orders",
  ],
  ["an agent that is gone", LOST, "60 +agent-stale agent web"],
  [
    "an agent that hangs",
    changed(withAgents({ state: "stale", lagMs: 6_000 })),
    "60 +agent-stale agent web-1",
  ],
  [
    "an agent that rejects",
    changed(withAgents({ state: "nacked" })),
    "60 +agent-stale agent web-1",
  ],
  [
    "a certificate",
    changed(withCertificate({ validUntilMs: CHECK_TIME_MS + 13 * DAY_MS })),
    "0 +certificate-expires-soon server one",
  ],
  [
    "an expired certificate",
    changed(withCertificate({ validUntilMs: CHECK_TIME_MS })),
    "0 +certificate-expires-soon server one",
  ],
  [
    "a root",
    { ca: { ...CA, rootExpiresAtMs: CHECK_TIME_MS + 59 * DAY_MS } },
    "0 +ca-expires-soon root",
  ],
  [
    "a lasting token, but not one for an afternoon",
    { ca: { ...CA, bearerTokens: [TOKEN, { ...TOKEN, id: "b", lifeMs: DAY_MS }] } },
    "0 +token-expires-soon token a",
  ],
  [
    "a failing renewal",
    { ca: { ...CA, unrenewed: [{ name: "orders", problem: "the disk is full" }] } },
    "60 +certificate-not-renewed orders",
  ],
  [
    "self-preservation",
    changed(withServer({ frozen: [{ scope: "fleet", reason: "r", frozenForMs: 1 }] })),
    "60 +expiry-frozen fleet",
  ],
  ["a dead replica", changed(withMember({ state: "dead" })), "30 +member-dead server two"],
  ["a wrong clock", changed(withMember({ clockOffsetMs: -1_001 })), "300 +member-clock clocks"],
  [
    "an outage of NATS, in which others seem dead, agents lost, and policies cannot be changed",
    {
      ...LOST,
      ...changed(
        withCluster({
          members: [aClusterMember({ state: "dead" })],
          bus: aBusSummary({ isConnected: false }),
        }),
        withPolicyStore({ problem: "NATS is away", problemKind: "no-quorum" }),
      ),
    },
    "30 +nats-unreachable server one",
  ],
  [
    "a lost connection after a denial",
    changed(withBus({ isConnected: false, lastProblemKind: "permission" })),
    "30 +nats-unreachable server one",
  ],
  [
    "a wrong password for NATS",
    changed(withBus({ isConnected: false, lastProblemKind: "auth" })),
    "30 +nats-unreachable server one",
  ],
  [
    "a missing permission",
    changed(withBus({ denied: [{ operation: "publish", subject: "a", fix: "" }] })),
    "60 +nats-permission server one",
  ],
  [
    "a store without a majority",
    changed(withPolicyStore({ problem: "no majority", problemKind: "no-quorum" })),
    "300 +policies-read-only policies",
  ],
  [
    "a store that refuses for another reason",
    changed(withPolicyStore({ problem: "odd", problemKind: "other" })),
    "300 +policies-read-only policies",
  ],
  [
    "a full disk",
    changed(withServer({ degraded: ["journal: ENOSPC"] })),
    "60 +server-degraded server one",
  ],
  ["no settled view", UNSETTLED, "300 +server-unsettled server one"],
])("%s starts exactly one alarm, which later resolves", (_, facts, started) => {
  const phases = [
    [600, {}],
    [600, facts],
    [600, withService({})],
  ] as const;
  const [, name = ""] = /\+(.*)/.exec(started) ?? [];
  const startsAt = 600 + Number.parseInt(started, 10);
  expect(changesOf(aTracker(), phases)).toEqual([`${startsAt} +${name}`, `1255 -${name}`]);
});

test("a flapping problem raises one alarm, and a brief problem raises none", () => {
  const bad = withService({ usableCount: 0 });
  const flapping = Array.from(
    { length: 20 },
    () =>
      [
        [10, bad],
        [10, {}],
      ] as const,
  ).flat();
  expect(changesOf(aTracker(), flapping)).toEqual(["40 +service-without-endpoints orders"]);
  expect(
    changesOf(aTracker(), [
      [25, bad],
      [100, {}],
      [25, bad],
      [100, {}],
    ]),
  ).toEqual([]);
});

test("a rule's problems for the same subject are merged into one alarm", () => {
  const tracker = aTracker();
  changesOf(tracker, [[65, changed(withServer({ degraded: ["journal", "snapshot"] }))]]);
  expect(tracker.alarms.map(({ what }) => what)).toEqual([
    "Degraded: journal. Degraded: snapshot.",
  ]);
});

test("a service's alarm neither starts nor resolves during a planned outage", () => {
  const bad = { usableCount: 0 };
  const resting = anInstanceListing({ isDraining: true, isInMaintenance: true });
  const measured = { ...ORDERS, ...bad, isPlannedOutage: true };
  const drained = changed(withServices(aService([resting], { measured })));
  expect(changesOf(aTracker(), [[600, drained]])).toEqual([]);
  expect(
    changesOf(aTracker(), [
      [60, withService(bad)],
      [600, drained],
    ]),
  ).toEqual(["30 +service-without-endpoints orders"]);
});

test("an unsettled replica neither starts nor resolves service alarms", () => {
  const bad = withService({ usableCount: 0 });
  const off = { "server-unsettled": { isOff: true } };
  const phases = [
    [60, bad],
    [600, UNSETTLED],
    [5, bad],
  ] as const;
  expect(changesOf(aTracker(off), phases)).toEqual(["30 +service-without-endpoints orders"]);
  expect(changesOf(aTracker(off), [[600, { ...bad, ...UNSETTLED }]])).toEqual([]);
});

test("a service without instances raises an alarm only while clients call it", () => {
  const empty = { usableCount: 0 };
  expect(changesOf(aTracker(), [[600, withService(empty, [])]])).toEqual([]);
  const asked = withService({ ...empty, hasFailingCallers: true }, []);
  expect(changesOf(aTracker(), [[600, asked]])).toEqual(["30 +service-without-endpoints orders"]);
});

test("settings can disable a rule, change its duration, and exclude subjects", () => {
  const slow = withService({ incidents: { slow: INCIDENT } });
  const changes = (settings: RuleSettings) =>
    changesOf(aTracker({ "service-slow": settings }), [[600, slow]]);
  expect(changes({ isOff: true })).toEqual([]);
  expect(changes({ except: ["orders"] })).toEqual([]);
  expect(changes({ forMs: 5_000 })).toEqual(["5 +service-slow orders"]);
});

test("an alarm adopted from another replica resolves like a local alarm", () => {
  const tracker = aTracker();
  const other = aTracker();
  changesOf(other, [[60, withService({ usableCount: 0 })]]);
  for (const alarm of other.alarms) tracker.adopt(alarm, 0);
  expect(changesOf(tracker, [[100, {}]])).toEqual([
    "0 +service-without-endpoints orders",
    "60 -service-without-endpoints orders",
  ]);
});

test("an agent is missing only when it is connected to no replica", () => {
  const [one, two] = [new MissingAgentTracker(), new MissingAgentTracker()];
  const lost = [{ id: "web", peer: "p", isLost: true }];
  one.poll(lost, 0);
  expect(one.list()).toEqual([{ id: "web", peer: "p", sinceMs: 0 }]);
  two.poll([{ id: "web", peer: "p", isLost: false }], 0);
  two.applyPeerReport(one.report(0), 0);
  one.applyPeerReport(two.report(0), 0);
  one.poll(lost, 5_000);
  expect([one.list(), two.report(5_000).present]).toEqual([[], []]);
  // The agent disconnects again, this time from the other replica.
  two.poll(lost, 60_000);
  one.poll([], 60_000);
  expect([one.list(), two.list().length]).toEqual([[], 1]);
  two.poll([], 60_000 + 3_600_001);
  expect(two.list()).toEqual([]);
});

test.each([
  ["is not missing if it left another replica later", 10_000, 0],
  ["is missing if it had left the other replica before", 30_000, 1],
])("an agent that disconnected during a partition between replicas %s", (_, lostAtMs, count) => {
  const [one, two] = [new MissingAgentTracker(), new MissingAgentTracker()];
  one.poll([{ id: "web", peer: "p", isLost: true }], lostAtMs);
  two.poll([{ id: "web", peer: "p", isLost: false }], 20_000);
  two.poll([], 25_000);
  two.applyPeerReport(one.report(60_000), 60_000);
  one.applyPeerReport(two.report(60_000), 60_000);
  expect([one.list().length, two.list()]).toEqual([count, []]);
});

test("notifications describe the problem, its impact and the fix", () => {
  const tracker = aTracker();
  changesOf(tracker, [[60, withService({ usableCount: 0 })]]);
  const context = { cluster: "weir", wallMs: 0, ongoing: [] };
  const notice: AlarmNotice = { ...context, started: tracker.alarms, resolved: [] };
  expect(noticeTitle(notice)).toBe("[weir] 1 alarm: service-without-endpoints orders");
  expect(noticeText(notice)).toBe(
    [
      "ERROR service-without-endpoints: orders",
      "The service has 2 instances and none is healthy: a, b. Requests to the service fail with 503, unless they can fail over to another region, or an instance that has only stopped sending heartbeats still runs.",
      "> curl -v http://127.0.0.1:8080/    # then start or repair the application, or correct its health check",
    ].join("\n"),
  );
  expect(shortNoticeText(notice)).toBe(
    "orders: The service has 2 instances and none is healthy: a, b.",
  );
  const ended = { ...context, started: [], resolved: tracker.alarms };
  expect(shortNoticeText(ended)).toBe("orders: resolved.");
  expect(noticeText(ended)).toBe("RESOLVED service-without-endpoints: orders");
});
