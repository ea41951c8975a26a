import { labelsText } from "../../../../routing/core/label-subset.ts";
import { podSharePercent } from "../../../../routing/core/rolling-update.ts";
import type { Labels } from "../../../../routing/core/route-spec.ts";
import { canRollBack } from "./rollout.ts";
import {
  isPromotedOrAdopted,
  isRolloutFinished,
  PROMOTED_BY,
  type RolloutSpec,
} from "./rollout-spec.ts";
import { NO_BASELINE } from "./step-traffic.ts";
import {
  type RolloutContext,
  toPromotedRollout,
  toWithdrawnRollout,
  unretireVersions,
} from "./transitions.ts";
import { hasHealthyInstance, withoutVersions } from "./versions.ts";

export const ROLLOUT_ACTIONS = ["pause", "resume", "promote", "abort", "undo"] as const;

export type RolloutAction = (typeof ROLLOUT_ACTIONS)[number];

export interface RolloutCommand extends RolloutContext {
  readonly action: RolloutAction;
  readonly by: string;
  /** The service name as shown in messages. */
  readonly service: string;
  /** The rollout's last state before it ended, if the history still has it. */
  readonly beforeEnd: RolloutSpec | undefined;
  /** Explains how the service's Route overrides the rollout's traffic share; `undefined` if it does not. */
  readonly whyOverruled: string | undefined;
  /** Whether instances have started after the verdict, and have not passed their own tests. */
  readonly hasLateInstances: boolean;
}

/** @returns the next state, or the reason why the command is rejected */
export function applyRolloutCommand(
  spec: RolloutSpec,
  command: RolloutCommand,
): RolloutSpec | string {
  const { action, by, service, members, wallMs } = command;
  if (isRolloutFinished(spec)) return afterEnd(spec, command);
  if (action === "abort" || action === "undo")
    return revertToOldVersion(spec, `aborted by ${by}`, command);
  if (action === "promote") {
    if (!hasHealthyInstance(spec, "fresh", members))
      return `no healthy instance of ${service} has ${labelsText(spec.to)}, and a promotion would retire the version that serves`;
    return command.whyOverruled ?? promote(spec, command);
  }
  if ((action === "pause") === (spec.state === "paused")) return spec;
  return { ...spec, state: action === "pause" ? "paused" : "delivering", changedAtMs: wallMs };
}

/** A Deployment's few new pods could not carry all requests, so its promotion takes effect in the last step. */
function promote(spec: RolloutSpec, command: RolloutCommand): RolloutSpec {
  const reason = PROMOTED_BY + command.by;
  const percent = podSharePercent(spec, command.members);
  if (percent === undefined) return toPromotedRollout(spec, reason, command);
  const { baseline = NO_BASELINE, steps } = spec;
  const last = { step: steps.length - 1, percent, baseline, reason, changedAtMs: command.wallMs };
  return { ...spec, ...last, state: "delivering" };
}

function afterEnd(spec: RolloutSpec, command: RolloutCommand): RolloutSpec | string {
  const { action, service, by } = command;
  const already = `the rollout of ${service} is ${spec.state} already`;
  // CI cleanup may abort a rollout in any state: ignore this after a failure, and reject it after a success.
  if (!isPromotedOrAdopted(spec))
    return action === "abort" || action === "undo" ? spec : `${already}; start another one`;
  // A verdict covers the instances that have started before its time.
  const accepted = { ...spec, reason: PROMOTED_BY + by, changedAtMs: command.wallMs };
  if (action === "promote") return command.hasLateInstances ? accepted : spec;
  if (action !== "undo") return `${already}; \`weir rollout undo ${service}\` takes it back`;
  const replaced = replacedBy(spec, command.beforeEnd);
  const revived = unretireVersions(spec, replaced);
  if (hasHealthyInstance(revived, "old", command.members))
    return revertToOldVersion(revived, `undone by ${by}`, command);
  const names = [...replaced, ...(spec.from ?? [])].map(labelsText).join(" or ");
  return `no healthy instance of ${service} has the former version${names && ` (${names})`}; start one, and repeat the command`;
}

function replacedBy(
  { state, retired = [] }: RolloutSpec,
  before: RolloutSpec | undefined,
): Labels[] {
  if (state === "adopted") return [];
  return before === undefined ? retired.slice(-1) : withoutVersions(retired, before.retired ?? []);
}

function revertToOldVersion(
  spec: RolloutSpec,
  reason: string,
  command: RolloutCommand,
): RolloutSpec | string {
  const { members, service } = command;
  if (canRollBack(spec, members) || !hasHealthyInstance(spec, "fresh", members))
    return toWithdrawnRollout(spec, "aborted", reason, command);
  return `only ${labelsText(spec.to)} has healthy instances of ${service}; start the old version and repeat the command, or promote this one; if it fails requests, start the rollout of a repaired version`;
}
