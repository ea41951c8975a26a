import { describe, expect, test } from "vitest";
import { ACCESS_FAULTS } from "../../../../test/support/check/access-faults.ts";
import { AGENTS_FAULTS } from "../../../../test/support/check/agents-faults.ts";
import { ALARM_FAULTS, alarms, anAlarm } from "../../../../test/support/check/alarm-faults.ts";
import {
  agents,
  type Change,
  cluster,
  orders,
  server,
} from "../../../../test/support/check/changes.ts";
import { aBus, aCluster, aMember } from "../../../../test/support/check/cluster.ts";
import { CLUSTER_FAULTS } from "../../../../test/support/check/cluster-faults.ts";
import { CONNECTION_FAULTS } from "../../../../test/support/check/connection-faults.ts";
import { wellFacts } from "../../../../test/support/check/facts.ts";
import { KUBERNETES_FAULTS } from "../../../../test/support/check/kubernetes-faults.ts";
import { NATS_FAULTS } from "../../../../test/support/check/nats-faults.ts";
import { SERVER_FAULTS } from "../../../../test/support/check/server-faults.ts";
import { SERVICES_FAULTS } from "../../../../test/support/check/services-faults.ts";
import { judge } from "../../../diagnosis/rule.ts";
import type { Finding } from "../../../ports/finding.ts";
import type { CheckFacts } from "./facts.ts";
import { ALL_RULES } from "./rules.ts";

/** At least one record of facts for every rule, and one for every severity of it. */
const FAULTS = [
  ...CONNECTION_FAULTS,
  ...SERVER_FAULTS,
  ...NATS_FAULTS,
  ...CLUSTER_FAULTS,
  ...SERVICES_FAULTS,
  ...AGENTS_FAULTS,
  ...ALARM_FAULTS,
  ...ACCESS_FAULTS,
  ...KUBERNETES_FAULTS,
];

function findings(change: Change): readonly Finding[] {
  return judge(ALL_RULES, change(wellFacts())).findings;
}

test("nothing is found in a healthy mesh, and every rule was applied", () => {
  const { findings: found, notChecked } = judge(ALL_RULES, wellFacts());
  expect(found).toEqual([]);
  expect(notChecked).toEqual([]);
});

test.each(FAULTS)("$id is found: $says", ({ id, change, says, mends, severity }) => {
  const rule = ALL_RULES.find((one) => one.id === id);
  const found = findings(change).filter((finding) => finding.id === id);
  expect(found).toHaveLength(1);
  expect(found[0]?.severity).toBe(severity ?? rule?.severity);
  expect(found[0]?.what).toMatch(says);
  expect(found[0]?.fix).toMatch(mends);
});

test("every rule has a fault that it finds", () => {
  const tested = new Set(FAULTS.map(({ id }) => id));
  expect(ALL_RULES.map(({ id }) => id).filter((id) => !tested.has(id))).toEqual([]);
});

describe("a fault triggers no other rule", () => {
  /** Faults that are more than one thing. */
  const SEVERAL: Readonly<Record<string, readonly string[]>> = {
    "nats-sync-interval": ["nats-version"],
    "xds-no-session-filter": ["xds-policy-unsupported"],
    "expiry-frozen": ["lease-overdue"],
    // The agent on another machine cannot reach the instances either.
    "advertise-loopback": ["loopback-address"],
    // It is the last one because another one is unhealthy.
    "last-endpoint-draining": ["instance-unhealthy"],
  };
  test.each(FAULTS)("$id: $says", ({ id, change }) => {
    const others = findings(change)
      .map((finding) => finding.id)
      .filter((other) => other !== id && !SEVERAL[id]?.includes(other));
    expect(others).toEqual([]);
  });
});

test("without facts, a rule counts as not checked", () => {
  const nothing: CheckFacts = {
    ...wellFacts(),
    clock: undefined,
    server: undefined,
    cluster: undefined,
    natsServers: undefined,
    adminPort: undefined,
    agents: undefined,
    services: undefined,
    agent: undefined,
    takenPorts: undefined,
  };
  const { checked, notChecked } = judge(ALL_RULES, nothing);
  expect(checked).not.toContain("expiry-frozen");
  expect(notChecked).toEqual(
    expect.arrayContaining(["expiry-frozen", "agent-not-ready", "clock-offset", "limit-near"]),
  );
});

test("a person who reads slowly is no stale agent", () => {
  expect(
    findings(agents({}, { id: "watch-1", isDataPlane: false, state: "stale", lagMs: 9_000 })),
  ).toEqual([]);
});

test("without the bus, no replica is reported as silent", () => {
  const silent = aMember({ id: "x", address: "x:1", state: "suspect", silentMs: 7_000 });
  const lost = aBus({ isConnected: false, lastProblemKind: "unreachable" });
  const found = findings(cluster({ members: [...aCluster().members, silent], bus: lost }));
  expect(found.map(({ id }) => id)).toEqual(["nats-unreachable"]);
});

test.each([
  { isFiring: true, isPresent: true, count: 1 },
  { isFiring: false, isPresent: true, count: 0 },
  { isFiring: true, isPresent: false, count: 0 },
])(
  "an alarm of another replica (firing $isFiring, present $isPresent) is $count finding",
  ({ count, ...state }) => {
    const alarm = anAlarm({ rule: "server-degraded", subject: "server two", ...state });
    const found = findings(alarms({ alarms: [alarm] })).map(
      ({ id, severity, subject }) => `${severity} ${id} ${subject}`,
    );
    expect(found).toEqual(Array(count).fill("error server-degraded server two"));
  },
);

test("an alarm that a rule has found is listed once", () => {
  const dead = aMember({ id: "x", address: "x:1", state: "dead" });
  const fired = alarms({
    alarms: [anAlarm({ rule: "member-dead", subject: "server x", isFiring: true })],
  });
  const found = findings((well) =>
    fired(cluster({ members: [...aCluster().members, dead] })(well)),
  );
  expect(found.filter(({ id }) => id === "member-dead")).toMatchObject([{ severity: "error" }]);
});

test("a finding stands for the more general alarm that it raises", () => {
  const fired = alarms({
    alarms: [anAlarm({ rule: "nats-unreachable", subject: "server one", isFiring: true })],
  });
  const refused = cluster({ bus: aBus({ isConnected: false, lastProblemKind: "auth" }) });
  expect(findings((well) => fired(refused(well))).map(({ id }) => id)).toEqual(["nats-auth"]);
});

test("a rule raises only an alarm that exists, and has none of its own", () => {
  const alarmIds = ALL_RULES.filter(({ alarm }) => alarm !== undefined).map(({ id }) => id);
  const wrong = ALL_RULES.filter(
    ({ raises, alarm }) =>
      raises !== undefined && (alarm !== undefined || !alarmIds.includes(raises)),
  );
  expect(wrong).toEqual([]);
});

test("errors come first", () => {
  const found = findings((well) => agents({ state: "nacked" })(server({ isSettled: false })(well)));
  expect(found.map(({ severity }) => severity)).toEqual(["error", "warning"]);
});

test("commands name the control plane when it is not the default one", () => {
  const found = findings((well) =>
    orders({ id: "a" })({
      ...well,
      target: { ...well.target, address: "cp:7400", flags: " --server cp:7400" },
    }),
  );
  expect(found.find(({ id }) => id === "single-instance")?.fix).toBe(
    "weir register orders HOST:PORT --server cp:7400",
  );
});

test("rule ids are unique", () => {
  const ids = ALL_RULES.map(({ id }) => id);
  expect(new Set(ids).size).toBe(ids.length);
});
