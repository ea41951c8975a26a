import { needsTrial } from "../../../src/balancing/core/endpoint-health.ts";
import { BackupRecord } from "../../../src/proxy/health/core/backup-record.ts";
import { Detour } from "../../../src/proxy/health/core/detour.ts";
import { Evidence } from "../../../src/proxy/health/core/evidence.ts";
import { FailureRun } from "../../../src/proxy/health/core/failure-run.ts";
import { ServiceHealth } from "../../../src/proxy/health/core/service-health.ts";
import { Trials } from "../../../src/proxy/health/core/trials.ts";
import { Attempt } from "../../../src/proxy/selection/attempt.ts";
import { Selection } from "../../../src/proxy/selection/selection.ts";
import { type PlantedFault, patchMember } from "../breaks.ts";
import type { Violation } from "./oracle.ts";
import type { Scenario } from "./scenario.ts";

/** A scenario that depends on one rule. `plant` removes the rule, which must cause the violation. */
interface Regression extends PlantedFault {
  /** The differences from `PLAIN_SCENARIO`. */
  readonly scenario: Partial<Scenario>;
  readonly violation: Violation;
}

/** One client writes to a primary that hangs for a minute, beside a backup. The seed draws only the arrivals and the picks. */
export const PLAIN_SCENARIO: Scenario = {
  seed: 1,
  condition: "hangs",
  layout: "backup",
  primaries: 1,
  affected: 1,
  traffic: "http",
  gapMs: 300,
  isSteady: true,
  writeShare: 1,
  paths: 1,
  customers: 1,
  isAnonymous: false,
  patienceMs: 1_000,
  aborts: false,
  side: "none",
  holdsIdle: false,
  awaitsGreeting: false,
  isClosedLoop: false,
  balancing: "round_robin",
  closesOnFailback: false,
  readOnlyStatus: 0,
  isEverywhere: false,
  isNoticed: false,
  dropsWithReset: true,
  fromMs: 5_000,
  untilMs: 65_000,
  endMs: 115_000,
};

/** Scenarios that random seeds rarely draw, by the behaviour that they require. */
export const CHOICE_REGRESSIONS: Readonly<Record<string, Regression>> = {
  "a missing greeting is silence, and an idle connection does not refute it": {
    scenario: { traffic: "tcp", awaitsGreeting: true, holdsIdle: true },
    violation: "missed",
    plant: plantForgottenGreetings,
  },
  "a missing greeting is silence even at an instance that has never been used": {
    scenario: {
      traffic: "tcp",
      awaitsGreeting: true,
      layout: "equals",
      primaries: 5,
      affected: 4,
      customers: 20,
      balancing: "source_hash",
      fromMs: 600,
    },
    violation: "missed",
    plant: plantGreetingsOfOneInstance,
  },
  "an equal instance gets no early trial while a request still waits at it": {
    scenario: {
      traffic: "tcp",
      layout: "equals",
      primaries: 3,
      balancing: "least_request",
      gapMs: 10_000,
      patienceMs: 5_000,
      fromMs: 360_000,
      untilMs: 1_370_000,
      endMs: 2_000_000,
    },
    violation: "harmed",
    plant: plantUnwatchedTrials,
  },
  "a session leaves an instance at which its only page has worked, although others were served since":
    {
      scenario: {
        condition: "errors",
        layout: "equals",
        primaries: 2,
        balancing: "round_robin?session=header:home",
        side: "polls",
        paths: 2,
        writeShare: 0.5,
        gapMs: 1_000,
        isSteady: false,
        fromMs: 24_000,
      },
      violation: "missed",
      plant: plantForgottenOperations,
    },
  "the sessions of all failed primaries move to a fallback subset": {
    scenario: {
      condition: "errors",
      layout: "fallback-subset",
      primaries: 3,
      affected: 3,
      traffic: "grpc",
      customers: 8,
      paths: 3,
      writeShare: 0.5,
      gapMs: 1_000,
      balancing: "least_request_full_scan?session=cookie:home",
      fromMs: 36_000,
      untilMs: 80_000,
      endMs: 160_000,
    },
    violation: "missed",
    plant: () => patchMember(ServiceHealth.prototype, "endsSessions", () => false),
  },
  "writes that a backup rejects keep trying the primary": {
    scenario: { condition: "dead-machine", readOnlyStatus: 403, patienceMs: 30_000 },
    violation: "harmed",
    plant: () => patchMember(Trials.prototype, "isRejectedByBackup", () => false),
  },
  "a write that the backup rejects is retried at an unreachable primary": {
    scenario: { condition: "dead-machine", readOnlyStatus: 403, patienceMs: 30_000 },
    violation: "harmed",
    plant: () => patchMember(BackupRecord.prototype, "isRejecting", () => false),
  },
  "requests return at once when a shared dependency is back": {
    scenario: {
      condition: "dependency-down",
      isEverywhere: true,
      primaries: 2,
      affected: 2,
      customers: 8,
      balancing: "adaptive?session=cookie:home",
      gapMs: 10_000,
      fromMs: 240_000,
      untilMs: 870_000,
      endMs: 1_370_000,
    },
    violation: "harmed",
    plant: plantUnnoticedRecovery,
  },
  "few writes test a backup that hangs too, and then rejects them": {
    scenario: {
      condition: "database-hangs",
      side: "polls",
      gapMs: 100,
      writeShare: 0.5,
      patienceMs: 30_000,
      readOnlyStatus: 500,
      isEverywhere: true,
      untilMs: 33_000,
      endMs: 85_000,
    },
    violation: "harmed",
    plant: () => patchMember(BackupRecord.prototype, "admitsTest", () => true),
  },
  "connections that wait in vain while others get replies are no silence": {
    scenario: {
      condition: "wrong-protocol",
      traffic: "tcp",
      gapMs: 2_000,
      isSteady: false,
      customers: 20,
      isAnonymous: true,
      patienceMs: 30_000,
      aborts: true,
      fromMs: 24_000,
      untilMs: 89_000,
      endMs: 164_000,
    },
    violation: "harmed",
    plant: plantUnrefutedWaits,
  },
  "a rejected client does not use up the trial of a primary that has recovered": {
    scenario: {
      condition: "most-queries-fail",
      primaries: 2,
      affected: 2,
      writeShare: 0.5,
      customers: 20,
      side: "strangers",
      isSteady: false,
      balancing: "source_hash?hashOn=path",
      untilMs: 78_000,
      endMs: 132_000,
    },
    violation: "stuck",
    plant: plantWastedTrials,
  },
  "a few errors in a row do not move a quiet service": {
    scenario: { condition: "background-errors", gapMs: 1_000 },
    violation: "harmed",
    plant: plantHastyMove,
  },
  "a burst of errors sends no repeated trial to a fallback": {
    scenario: {
      condition: "error-burst",
      layout: "fallback-subset",
      primaries: 2,
      affected: 2,
      writeShare: 0,
      gapMs: 30,
      untilMs: 5_900,
      endMs: 12_000,
    },
    violation: "harmed",
    plant: () => patchMember(Selection.prototype, "isTrial", ({ load }) => needsTrial(load.health)),
  },
  "a trial without another place to go gets all of its time": {
    scenario: {
      layout: "other-port",
      writeShare: 0,
      patienceMs: 30_000,
      aborts: true,
      isSteady: false,
      untilMs: 40_000,
      endMs: 45_000,
    },
    violation: "harmed",
    plant: () => patchMember(Selection.prototype, "isTrial", ({ load }) => needsTrial(load.health)),
  },
  "an instance that was unreachable gets requests again under the adaptive policy": {
    scenario: {
      condition: "dead-machine",
      layout: "equals",
      primaries: 2,
      balancing: "adaptive",
      gapMs: 100,
      untilMs: 25_000,
      endMs: 170_000,
    },
    violation: "stuck",
    plant: () => patchMember(ServiceHealth.prototype, "connected", () => undefined),
  },
};

function plantForgottenGreetings(): () => void {
  const { replied } = Attempt.prototype;
  return patchMember(Attempt.prototype, "replied", function (this: Attempt<never>, nowMs) {
    replied.call(this, nowMs);
    this.service.greetingPorts.clear();
  });
}

/** Forgets the greetings as soon as a connection goes to another instance than the one that sent them. */
function plantGreetingsOfOneInstance(): () => void {
  const { connectionOpened } = Attempt.prototype;
  return patchMember(
    Attempt.prototype,
    "connectionOpened",
    function (this: Attempt<never>, ...all) {
      if (this.load.answeredAtMs < 0) this.service.greetingPorts.clear();
      connectionOpened.apply(this, all);
    },
  );
}

function plantUnwatchedTrials(): () => void {
  const { pick } = Trials.prototype;
  return patchMember(Trials.prototype, "pick", function (this: Trials, balancer, query) {
    const idle = balancer.ejected.map((load) => Object.create(load, { inFlight: { value: 0 } }));
    const picked = pick.call(this, { ejected: idle, servingCount: balancer.servingCount }, query);
    return balancer.ejected[idle.indexOf(picked)];
  });
}

/** Only the operation that has succeeded last is known to have worked. */
function plantForgottenOperations(): () => void {
  const { answered } = Evidence.prototype;
  return patchMember(Evidence.prototype, "answered", function (this: Evidence, ...answer) {
    for (const one of this.operations.all) one.successes = 0;
    answered.apply(this, answer);
  });
}

/** Hides the replies to other connections when a connection ends. */
function plantUnrefutedWaits(): () => void {
  const { end } = Attempt.prototype;
  return patchMember(Attempt.prototype, "end", function (this: Attempt<never>, ...all) {
    const beganAtMs = Math.max(this.beganAtMs, this.load.answeredAtMs);
    return end.apply(Object.assign(this, { beganAtMs }), all);
  });
}

/** An attempt without evidence hastens only the trials of all primaries together. */
function plantWastedTrials(): () => void {
  const { ended } = Detour.prototype;
  return patchMember(Detour.prototype, "ended", function (this: Detour, ...all) {
    const [, operation, result] = all;
    if (result !== "rejected") ended.apply(this, all);
    else if (this.of(operation)) this.hastenTrial();
  });
}

function plantUnnoticedRecovery(): () => void {
  const { prototype } = BackupRecord;
  const { answered } = prototype;
  return patchMember(prototype, "answered", function (this: BackupRecord, ...answer) {
    answered.apply(this, answer);
    return false;
  });
}

function plantHastyMove(): () => void {
  const { isProven } = FailureRun.prototype;
  return patchMember(FailureRun.prototype, "isProven", function (this: FailureRun, rate) {
    return isProven.call(this, rate) || (this.cause === "errors" && this.spanMs >= 2_000);
  });
}
