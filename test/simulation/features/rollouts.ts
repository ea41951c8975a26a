import { isDeepStrictEqual } from "node:util";
import { Resources } from "../../../src/apps/control-plane/resources/resources.ts";
import {
  DEFAULT_SETTINGS,
  type RolloutSpec,
} from "../../../src/apps/control-plane/rollouts/core/rollout-spec.ts";
import { FollowedRollout } from "../../../src/apps/control-plane/rollouts/followed-rollout.ts";
import { serviceKey } from "../../../src/shared/core/names.ts";
import { trafficCodec } from "../../../src/telemetry/wire/traffic.ts";
import { isEligibleForRequests } from "../agent-check.ts";
import { patchMember } from "../breaks.ts";
import { jetStreamOf } from "../jetstream/sim-jetstream.ts";
import { runOperatorCall } from "../operator.ts";
import { replicaOf } from "../replica-actions.ts";
import { SIM_NAMESPACE, SIM_SERVICES } from "../services.ts";
import type { SimAgent } from "../sim-agent.ts";
import type { SimulatedMesh } from "../world.ts";
import type { SimFeature } from "./feature.ts";
import { isRolloutOver, RolloutInvariants, versionsIn } from "./rollout-laws.ts";
import { OPERATOR_PRINCIPAL } from "./store.ts";

const SERVICE = serviceKey(SIM_NAMESPACE, SIM_SERVICES[0]);
const PLAN = { ...DEFAULT_SETTINGS, steps: [20, 100], stepTimeMs: 4_000, stepTimeoutMs: 15_000 };
const [GOOD, SLOW, ABSENT] = ["v1", "v2", "v9"];
const ROLES = ["fresh", "old"] as const;
const VERSIONS = [SLOW, GOOD, GOOD, SLOW, GOOD, ABSENT];
const ACTIONS = ["pause", "resume", "resume", "abort", "promote", "undo", "apply"] as const;

/** The request rate per version and agent. */
const REQUESTS_A_SECOND = 15;

/** Simulates rollouts of a good and a slow version, with traffic reports. Requires the `store` feature. */
export const ROLLOUTS_FEATURE: SimFeature<"start_rollout" | "change_rollout"> = {
  name: "rollouts",
  isIn: (seed) => seed % 12 === 1 || seed % 12 === 4,
  steps: { start_rollout: 20, change_rollout: 12 },
  breaks: {
    /** Injected bug: a step's duration counts from the start of the rollout. */
    "rollout-step-time": {
      violation: /a rollout passes a step before its time/,
      plant: plantOneClock,
    },
    /** Injected bug: the promotion that accepts late instances also returns the retired versions to service. */
    "acceptance-unretires": {
      violation: /a rollout that was promoted becomes promoted/,
      plant: plantForgetfulAcceptance,
    },
  },
  open(world) {
    let stored: Stored | undefined;
    let saved: RolloutSpec | undefined;
    const laws = new RolloutInvariants(world, SERVICE);
    jetStreamOf(world).onStored.add(({ key, value = "" }) => {
      if (!key.endsWith(".Rollout")) return;
      const former = stored;
      const change: Change = JSON.parse(value);
      if (former !== undefined && isAcceptance(former.spec, change)) return;
      // The old version may have left since the last second's look.
      laws.look();
      stored = checkTransition(world, former, change, laws);
      saved ??= stored.spec;
      if (former !== undefined) laws.stored(former.spec, stored.spec, isUndo(change));
    });
    world.eachSecond(() => {
      laws.look();
      for (const agent of world.agents) sendRequests(agent);
    });
    const ask = (who: number, action: (typeof ACTIONS)[number] | { version: string }): void => {
      const replica = replicaOf(world, who);
      const { rollouts, resources } = replica.plane?.access ?? {};
      const id = world.newId("rollout");
      runOperatorCall(replica, async () => {
        const file = {
          kind: "Rollout",
          namespace: SIM_NAMESPACE,
          name: SIM_SERVICES[0],
          etag: "",
          source: "",
        };
        const wanted = saved === undefined ? [] : [{ ...file, spec: JSON.stringify(saved) }];
        if (action === "apply")
          await resources?.apply(OPERATOR_PRINCIPAL, wanted, {
            isValidateOnly: false,
            requestId: id,
          });
        else if (typeof action === "string")
          await rollouts?.change(OPERATOR_PRINCIPAL, SERVICE, action, id);
        else await rollouts?.start(OPERATOR_PRINCIPAL, SERVICE, { ...PLAN, to: action }, id);
      });
    };
    return {
      options: ({ cluster, ...options }) => ({
        ...options,
        ...(cluster && { cluster: { ...cluster, trafficCodec } }),
      }),
      actions: {
        start_rollout: ({ who, what }) =>
          ask(who, { version: VERSIONS[what % VERSIONS.length] ?? GOOD }),
        change_rollout: ({ who, what }) => ask(who, ACTIONS[what % ACTIONS.length] ?? "resume"),
      },
      whyNotConverged() {
        const { spec } = stored ?? {};
        if (spec === undefined || isRolloutOver(spec) || spec.state === "paused") return undefined;
        if (spec.to["version"] === ABSENT && !laws.lackedOld(spec))
          return "the rollout of a version without instances goes on";
        // An old agent may reject an update. A rollout then waits for that agent and reports it, so it need not finish.
        if (world.agents.some(({ isOld }) => isOld)) return undefined;
        const hasTraffic = world.agents.some((agent) =>
          ROLES.every((role) => loadOf(agent, spec, role) !== undefined),
        );
        return hasTraffic ? `a rollout stays ${spec.state} at step ${spec.step}` : undefined;
      },
    };
  },
};

interface Stored {
  readonly spec: RolloutSpec;
  readonly sinceMs: number;
  readonly stepSinceMs: number;
  /** The rollout entered this step while the old version was down or absent. */
  readonly hasJumped: boolean;
}

interface Change {
  readonly spec: RolloutSpec;
  readonly changedBy: string;
}

function isUndo({ spec, changedBy }: Change): boolean {
  return changedBy === OPERATOR_PRINCIPAL.name && spec.reason?.startsWith("undone") === true;
}

/** An operator's promotion of a release that has succeeded accepts its later instances, and may only renew the verdict. */
function isAcceptance(former: RolloutSpec, { spec, changedBy }: Change): boolean {
  const { reason, changedAtMs } = spec;
  return (
    changedBy === OPERATOR_PRINCIPAL.name &&
    ["promoted", "adopted"].includes(former.state) &&
    reason?.startsWith("promoted by") === true &&
    changedAtMs !== former.changedAtMs &&
    isDeepStrictEqual(spec, { ...former, reason, changedAtMs })
  );
}

/** Checks the transition from the previous stored rollout state, and returns the new state. */
function checkTransition(
  world: SimulatedMesh,
  former: Stored | undefined,
  change: Change,
  laws: RolloutInvariants,
): Stored {
  const { spec, changedBy } = change;
  const { nowMs } = world.timeline;
  world.say(`${changedBy} stores: ${spec.to["version"]} ${spec.state} at step ${spec.step}`);
  const isSame = former?.spec.startedAtMs === spec.startedAtMs;
  if (!isSame && former !== undefined && !isRolloutOver(former.spec))
    world.violate("a rollout replaces one that is under way");
  if (former !== undefined && spec.startedAtMs < former.spec.startedAtMs)
    world.violate("an earlier rollout returns");
  if (!isSame && spec.step > 0 && !laws.lackedOld(spec))
    world.violate("a rollout begins at its last step although an old version serves");
  if (!isSame) return { spec, sinceMs: nowMs, stepSinceMs: nowMs, hasJumped: spec.step > 0 };
  // With no old version left, the new version gets all requests and the rollout skips to the last step.
  const isAlone = spec.step > former.spec.step && laws.lackedOld(spec);
  const why = isAlone ? undefined : whyWrong(former, change, laws, nowMs);
  if (why !== undefined) world.violate(`a rollout ${why}`);
  if (spec.step === former.spec.step) return { ...former, spec };
  return { ...former, spec, stepSinceMs: nowMs, hasJumped: isAlone };
}

function whyWrong(
  { spec: former, sinceMs, stepSinceMs, hasJumped }: Stored,
  change: Change,
  laws: RolloutInvariants,
  nowMs: number,
): string | undefined {
  const { spec, changedBy } = change;
  if (former.state === "promoted" && isUndo(change)) return undefined;
  if (isRolloutOver(former)) return `that was ${former.state} becomes ${spec.state}`;
  const isSlow = spec.to["version"] === SLOW;
  // After a jump, the old version may have had too few requests for a comparison at 100 %.
  const lacksBaseline = hasJumped && changedBy !== OPERATOR_PRINCIPAL.name;
  if (spec.step < former.step)
    return (isSlow && spec.reason) || lacksBaseline ? undefined : "goes back a step";
  if (changedBy === OPERATOR_PRINCIPAL.name) return undefined;
  const lacksInstances = laws.lackedNew(spec) || laws.wasTroubled(spec, sinceMs);
  const mayFail = isSlow || (/healthy/.test(spec.reason ?? "") && lacksInstances);
  if (spec.state === "rolled-back") return mayFail ? undefined : "of the good version fails";
  if (former.state === "paused") return "goes on while it is paused";
  if (spec.step === former.step && spec.state !== "promoted") return undefined;
  if (isSlow) return "of the slow version passes a step";
  return nowMs - stepSinceMs < PLAN.stepTimeMs ? "passes a step before its time" : undefined;
}

/** Simulates one second of requests, according to the agent's copy of the rollout state. */
function sendRequests(agent: SimAgent): void {
  const entry = agent.plane?.table.entry(SERVICE);
  const json = entry?.resources?.find(({ kind }) => kind === "Rollout")?.spec;
  if (entry === undefined || json === undefined || !agent.process.isRunning) return;
  const spec = JSON.parse(json) as RolloutSpec;
  const upstream = agent.plane?.table.use(SERVICE);
  if (spec.percent === undefined || upstream === undefined) return;
  const nowMs = agent.process.clock.nowMs();
  for (const role of ROLES.slice(0, spec.percent === 100 ? 1 : 2)) {
    const load = loadOf(agent, spec, role);
    const startedMs = nowMs - (role === "fresh" && spec.to["version"] === SLOW ? 100 : 10);
    for (let n = 0; load !== undefined && n < REQUESTS_A_SECOND; n++) {
      upstream.begin(load, startedMs);
      upstream.end(load, "success", startedMs, nowMs);
    }
  }
}

function roleOf(spec: RolloutSpec, version: string): (typeof ROLES)[number] | undefined {
  if (version === spec.to["version"]) return "fresh";
  return versionsIn(spec).includes(version) ? undefined : "old";
}

function loadOf({ plane }: SimAgent, spec: RolloutSpec, role: (typeof ROLES)[number]) {
  return plane?.table
    .entry(SERVICE)
    ?.upstream.candidates.find(
      ({ endpoint }) =>
        isEligibleForRequests(endpoint) &&
        roleOf(spec, endpoint.metadata.get("version") ?? "") === role,
    );
}

function plantOneClock(): () => void {
  return patchMember(FollowedRollout.prototype, "update", function (this: FollowedRollout, spec) {
    this.spec = spec;
  });
}

function plantForgetfulAcceptance(): () => void {
  const update: Resources["update"] = Resources.prototype.update;
  const forgetful: Resources["update"] = function (this: Resources, kind, service, edit, request) {
    const change: typeof edit = (spec) => {
      const next = edit(spec);
      const states = [spec, next].map((one) => (one as Partial<RolloutSpec> | undefined)?.state);
      const isAgain = next !== spec && states.every((state) => state === "promoted");
      return next && isAgain ? { ...next, retired: [] } : next;
    };
    return update.bind(this)(kind, service, change, request);
  };
  return patchMember(Resources.prototype, "update", forgetful);
}
