import { MeshError } from "../../../core/model/mesh-error.ts";
import { type ServiceKey, serviceKey } from "../../../core/model/names.ts";
import { invalidArgument } from "../../../core/model/violations.ts";
import { resourceKey } from "../../../core/resources/resource.ts";
import { hasLabels, labelsText, sharesKey } from "../../../core/routing/label-subset.ts";
import type { RolloutStatus } from "../../../gen/weir/v1/route.ts";
import type { Principal } from "../../../ports/authorizer.ts";
import type { Discovery } from "../discovery/discovery.ts";
import { rulesOf } from "../discovery/view-rules.ts";
import type { Resources } from "../resources/resources.ts";
import type { Guard } from "../rights/guard.ts";
import {
  isOver,
  promoted,
  type RolloutPlan,
  type RolloutSpec,
  started,
  withdrawn,
} from "./core/rollout.ts";
import { FollowedRollout } from "./followed-rollout.ts";
import type { RolloutAction, RolloutService } from "./ports/rollout-service.ts";
import { ROLLOUT } from "./rollout-kind.ts";
import { statusOf, statusWithAgents } from "./rollout-status.ts";
import type { Rollouts } from "./rollouts.ts";

interface Parts {
  readonly rollouts: Rollouts;
  readonly resources: Resources;
  readonly discovery: Discovery;
}

/** Rollouts with access checks. Any replica takes an operator's change; the leader does the rest. */
export function rolloutAccess(guard: Guard, parts: Parts): RolloutService {
  const { rollouts, resources } = parts;
  const write = async (
    caller: Principal,
    service: ServiceKey,
    requestId: string,
    change: (spec: RolloutSpec | undefined, wallMs: number) => RolloutSpec,
  ): Promise<RolloutStatus> => {
    const request = { etag: "", isValidateOnly: false, requestId, changedBy: caller.name };
    const wallMs = Math.round(rollouts.clock.wallMs());
    const { revision } = await resources.update(
      ROLLOUT,
      service,
      (spec) => change(spec, wallMs),
      request,
    );
    const rollout = new FollowedRollout(JSON.parse(revision.spec ?? ""), rollouts.clock.nowMs());
    return statusOf(service, rollout, rollouts);
  };
  return {
    async start(caller, service, plan, requestId) {
      guard.allow(caller, "policy", service, "start a rollout");
      return write(caller, service, requestId, (former, wallMs) => {
        if (former !== undefined && !isOver(former)) throw underWay(service, former);
        checkPlan(parts, service, plan);
        return started(plan, former, labelsOf(parts, service), wallMs);
      });
    },
    async change(caller, service, action, requestId) {
      guard.allow(caller, "policy", service, `${action} a rollout`);
      return write(caller, service, requestId, (spec, wallMs) => {
        if (spec === undefined) throw noRollout(resources, service);
        return changed(parts, service, { spec, action, by: caller.name, wallMs });
      });
    },
    async get(caller, service) {
      guard.allow(caller, "list", service);
      const rollout = rollouts.followed.get(service);
      if (rollout === undefined) throw noRollout(resources, service);
      return statusWithAgents(service, rollout, rollouts);
    },
    list(caller, namespace) {
      guard.allowAll(caller, "list", namespace);
      return [...rollouts.followed]
        .filter(([key]) => namespace === "" || key.startsWith(serviceKey(namespace, "")))
        .sort(([a], [b]) => (a < b ? -1 : 1))
        .map(([key, rollout]) => statusOf(key, rollout, rollouts));
    },
  };
}

/** A replica that has just started would take the versions that it has not heard of for gone. */
function labelsOf({ rollouts, discovery }: Parts, service: ServiceKey) {
  if (!discovery.isSettled) {
    const message = "this replica has not heard from all instances yet; try again in a moment";
    throw new MeshError("NOT_SYNCED", message, { retryAfterMs: 2_000 });
  }
  return rollouts.endpointsOf(service).map(({ metadata }) => metadata);
}

function checkPlan(parts: Parts, service: ServiceKey, { to }: RolloutPlan): void {
  const instances = labelsOf(parts, service);
  const view = parts.discovery.find(service);
  if (view === undefined || instances.length === 0) {
    const message = `${service} has no instance, so there is no old version to compare with; check the name`;
    throw new MeshError("SERVICE_NOT_FOUND", message);
  }
  if (Object.keys(to).length === 0) return;
  const refuse = (description: string) => invalidArgument([{ field: "to", description }]);
  if (instances.every((one) => hasLabels(one, to)))
    throw refuse(`every instance of ${service} has ${labelsText(to)}, so there is no old version`);
  const { backends = [] } = rulesOf(view).rules?.spec ?? {};
  if (backends.some(({ subset = {} }) => sharesKey(subset, to)))
    throw refuse(`the backends of the Route of ${service} choose by this label; remove them first`);
}

interface Change {
  readonly spec: RolloutSpec;
  readonly action: RolloutAction;
  readonly by: string;
  readonly wallMs: number;
}

function changed(
  parts: Parts,
  service: ServiceKey,
  { spec, action, by, wallMs }: Change,
): RolloutSpec {
  if (isOver(spec)) {
    // A pipeline's clean-up may abort what has failed already.
    const isDone = action === (spec.state === "promoted" ? "promote" : "abort");
    if (isDone) return spec;
    throw conflict(`the rollout of ${service} is ${spec.state} already; start another one`);
  }
  if (action === "abort") return withdrawn(spec, "aborted", `aborted by ${by}`, wallMs);
  if (action === "promote") {
    const instances = labelsOf(parts, service);
    if (!instances.some((one) => hasLabels(one, spec.to)))
      throw conflict(`no instance of ${service} has ${labelsText(spec.to)}`);
    return promoted(spec, `promoted by ${by}`, instances, wallMs);
  }
  if ((action === "pause") === (spec.state === "paused")) return spec;
  return { ...spec, state: action === "pause" ? "paused" : "delivering", changedAtMs: wallMs };
}

function underWay(service: ServiceKey, { to }: RolloutSpec): MeshError {
  return conflict(
    `a rollout of ${service} to ${labelsText(to)} is under way; promote or abort it first`,
  );
}

function conflict(message: string): MeshError {
  return new MeshError("ROLLOUT_CONFLICT", message);
}

function noRollout(resources: Resources, service: ServiceKey): MeshError {
  resources.checkMissing(resourceKey(ROLLOUT.name, service));
  return new MeshError("RESOURCE_NOT_FOUND", `${service} has no rollout`);
}
