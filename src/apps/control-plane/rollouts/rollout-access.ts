import type { RolloutStatus } from "../../../gen/weir/v1/route.ts";
import { labelsText } from "../../../routing/core/label-subset.ts";
import type { Labels } from "../../../routing/core/route-spec.ts";
import { MeshError } from "../../../shared/core/mesh-error.ts";
import { type ServiceKey, serviceKey } from "../../../shared/core/names.ts";
import { resourceKey } from "../../../shared/core/resource.ts";
import { invalidArgument } from "../../../shared/core/violations.ts";
import type { Principal } from "../../../shared/listener/authorizer.ts";
import type { Resources } from "../resources/resources.ts";
import { applyRolloutCommand } from "./core/commands.ts";
import {
  findEarlierRelease,
  hasOtherSettings,
  isReleaseOf,
  startRelease,
} from "./core/releases.ts";
import {
  isRolloutFinished,
  type PartialRolloutSettings,
  type RolloutSpec,
  withDefaultSettings,
} from "./core/rollout-spec.ts";
import type { RolloutContext } from "./core/transitions.ts";
import { FollowedRollout } from "./followed-rollout.ts";
import { ROLLOUT } from "./rollout-kind.ts";
import type { RolloutService } from "./rollout-service.ts";
import {
  buildRolloutStatus,
  statusOfEarlierRelease,
  statusOfPresentInstances,
  statusWithPendingAgents,
} from "./rollout-status.ts";
import { rolloutWarnings, type WarningSources } from "./rollout-warnings.ts";

interface Parts extends WarningSources {
  readonly resources: Resources;
}

type Change = (spec: RolloutSpec | undefined, context: RolloutContext) => RolloutSpec;

/** Any replica accepts commands, but only the leader advances steps. */
export function rolloutAccess(parts: Parts): RolloutService {
  const { rollouts, resources, guard } = parts;
  return {
    async start(caller, service, { to, ...given }, requestId) {
      guard.allow(caller, "policy", service, "start a rollout");
      guard.checkNotExternal(service);
      let kept: RolloutSpec | undefined;
      const status = await write(parts, { caller, service, requestId }, (former, context) => {
        const plan = { to, ...withDefaultSettings(given, rollouts.policies.get(service)) };
        const next = startRelease(service, plan, former, context);
        if (next !== former) checkPlan(parts, service, to);
        if (typeof next === "string") throw conflict(next);
        kept = next === former ? next : undefined;
        return next;
      });
      if (kept !== undefined && !isReleaseOf(kept, to)) {
        const note = `${labelsText(to)} has the traffic already, so nothing was changed`;
        return { ...earlierStatus(parts, service, kept, to), exceptions: [note] };
      }
      const notes = kept === undefined ? [] : [describeRepeatedStart(kept, given)];
      return { ...status, exceptions: [...notes, ...status.exceptions] };
    },
    async change(caller, service, action, requestId, to) {
      guard.allow(caller, "policy", service, `${action} a rollout`);
      return write(parts, { caller, service, requestId }, (spec, context) => {
        if (spec === undefined) throw noRollout(parts, service);
        if (to !== undefined && !isReleaseOf(spec, to))
          throw conflict(notLatest(service, spec, to));
        // An abort is safe even on an unsettled replica, because a retired version serves when no other version does.
        if (action === "promote" || action === "undo") checkSettled(parts);
        const next = applyRolloutCommand(spec, {
          ...context,
          action,
          service,
          by: caller.name,
          beforeEnd: historyOf(resources, service).find(
            (one) => one.startedAtMs === spec.startedAtMs && !isRolloutFinished(one),
          ),
          whyOverruled: rollouts.whyOverruled(service, spec.to),
          hasLateInstances: rollouts.lateVerdictOn(service, spec.to, spec.state) !== undefined,
        });
        if (typeof next === "string") throw conflict(next);
        return next;
      });
    },
    async get(caller, service, to) {
      guard.allow(caller, "list", service);
      const rollout = rollouts.followed.get(service);
      if (rollout === undefined) throw noRollout(parts, service);
      if (to !== undefined && !isReleaseOf(rollout.spec, to))
        return earlierStatus(parts, service, rollout.spec, to);
      const { spec } = rollout;
      const exceptions = rolloutWarnings(parts, caller, service, spec);
      const status = await statusWithPendingAgents(service, rollout, rollouts);
      return statusOfPresentInstances({ ...status, exceptions }, service, spec.to, rollouts);
    },
    list(caller, namespace) {
      guard.allowAll(caller, "list", namespace);
      return [...rollouts.followed]
        .filter(([key]) => namespace === "" || key.startsWith(serviceKey(namespace, "")))
        .sort(([a], [b]) => (a < b ? -1 : 1))
        .map(([key, rollout]) => {
          const status = buildRolloutStatus(key, rollout, rollouts);
          return statusOfPresentInstances(status, key, rollout.spec.to, rollouts);
        });
    },
  };
}

async function write(
  parts: Parts,
  { caller, service, requestId }: { caller: Principal; service: ServiceKey; requestId: string },
  change: Change,
): Promise<RolloutStatus> {
  const { rollouts, resources } = parts;
  const request = { etag: "", isValidateOnly: false, requestId, changedBy: caller.name };
  const wallMs = Math.round(rollouts.clock.wallMs());
  const changed = (spec: RolloutSpec | undefined): RolloutSpec => {
    const members = rollouts.endpointsOf(service);
    const observed = rollouts.followed.get(service)?.observed(members, rollouts.clock.nowMs());
    return change(spec, { wallMs, members, ...observed });
  };
  const { revision } = await resources.update(ROLLOUT, service, changed, request);
  const spec: RolloutSpec = JSON.parse(revision.spec ?? "");
  // After a command that has changed nothing, the replica's own counts still describe the rollout.
  const known = rollouts.followed.get(service);
  const isKnown =
    known?.spec.startedAtMs === spec.startedAtMs &&
    known.spec.changedAtMs === spec.changedAtMs &&
    known.spec.state === spec.state;
  const rollout = isKnown ? known : new FollowedRollout(spec, rollouts.clock.nowMs());
  if (!isKnown) rollout.poll(rollouts.endpointsOf(service), rollouts.clock.nowMs());
  const exceptions = rolloutWarnings(parts, caller, service, spec);
  const status = { ...buildRolloutStatus(service, rollout, rollouts), exceptions };
  return isKnown ? statusOfPresentInstances(status, service, spec.to, rollouts) : status;
}

function describeRepeatedStart(spec: RolloutSpec, given: PartialRolloutSettings): string {
  const progress = isRolloutFinished(spec) ? `is ${spec.state}` : "has begun";
  const kept = hasOtherSettings(spec, given) ? ", and it keeps its own settings" : "";
  return `the release of ${labelsText(spec.to)} ${progress} already, so nothing was changed${kept}`;
}

function earlierStatus(
  { resources, rollouts }: Parts,
  service: ServiceKey,
  latest: RolloutSpec,
  to: Labels,
): RolloutStatus {
  const history = historyOf(resources, service);
  const earlier = findEarlierRelease(to, latest, history, rollouts.endpointsOf(service));
  if (earlier === undefined)
    throw new MeshError("RESOURCE_NOT_FOUND", notLatest(service, latest, to));
  return statusOfPresentInstances(statusOfEarlierRelease(service, earlier), service, to, rollouts);
}

/** Returns the service's stored rollout states, newest first. */
function historyOf({ store }: Resources, service: ServiceKey): RolloutSpec[] {
  return store.history
    .of(resourceKey(ROLLOUT.name, service))
    .flatMap(({ spec }): RolloutSpec[] => (spec === undefined ? [] : [JSON.parse(spec)]));
}

/**
 * Rejects commands at a replica that has just started. The replica may not know all instances yet, and could assume
 * that a version has none.
 */
function checkSettled({ discovery }: Parts): void {
  if (discovery.knowledge.canDenyExistence) return;
  const message = "this replica has not heard from all instances yet; try again in a moment";
  throw new MeshError("NOT_SYNCED", message, { retryAfterMs: 2_000 });
}

function checkPlan(parts: Parts, service: ServiceKey, to: Labels): void {
  checkSettled(parts);
  const description = parts.rollouts.whyOverruled(service, to);
  if (description !== undefined) throw invalidArgument([{ field: "to", description }]);
}

function notLatest(service: ServiceKey, latest: RolloutSpec, to: Labels): string {
  return `the latest rollout of ${service} is to ${labelsText(latest.to)}, not to ${labelsText(to)}`;
}

function conflict(message: string): MeshError {
  return new MeshError("ROLLOUT_CONFLICT", message);
}

function noRollout({ resources, guard }: Parts, service: ServiceKey): MeshError {
  guard.checkNotExternal(service);
  resources.checkMissing(resourceKey(ROLLOUT.name, service));
  return new MeshError("RESOURCE_NOT_FOUND", `${service} has no rollout`);
}
