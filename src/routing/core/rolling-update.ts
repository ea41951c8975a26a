/**
 * How a rollout and the rolling update of a Kubernetes Deployment take turns. Kubernetes removes old pods only as new
 * ones become ready, so new pods stay unready until the rollout's last step, in which Kubernetes replaces the pods.
 */
import { endpointRank, ORDINARY_RANK } from "../../balancing/core/endpoint-class.ts";
import type { Endpoint } from "../../shared/core/endpoint.ts";
import type { Metadata } from "../../shared/core/instance.ts";
import {
  KUBE_CA_KEY,
  KUBE_CLUSTER_KEY,
  KUBE_POD_KEY,
} from "../../shared/core/kubernetes-metadata.ts";
import { type RolloutRole, type RolloutVersions, roleOf } from "./rollout-roles.ts";

/** A Deployment's pod is named after it, followed by a hash and a random suffix in Kubernetes' alphabet without vowels. */
const POD_NAME = /^(.+)-[b-df-hj-np-tv-xz24-9]{6,10}-[b-df-hj-np-tv-xz24-9]{5}$/;

/** Kubernetes cuts the hash off a name that would be longer. This much of the Deployment's name always remains. */
const LONGEST_POD_NAME = 63;
const KEPT_LENGTH = 46;

/** How long a held pod waits for an old pod that restarts. A rollout gives up on the old version after the same time. */
const RESTART_MS = 60_000;

/** A rejected version waits much longer, because its readiness would make Kubernetes remove the good version. */
const REJECTED_RESTART_MS = 600_000;

export interface SteppedRollout extends RolloutVersions {
  readonly state: string;
  readonly step: number;
  readonly steps: readonly number[];
}

type Member = Pick<Endpoint, "metadata" | "state" | "weight">;

function isHealthy(member: Member): boolean {
  return endpointRank(member) === ORDINARY_RANK;
}

/**
 * Identifies a pod's Deployment, whose name may also exist in other clusters of the mesh.
 * @returns `undefined` if the instance is no pod of a Deployment
 */
export function deploymentOf(metadata: Metadata): string | undefined {
  const pod = metadata.get(KUBE_POD_KEY) ?? "";
  const name = (pod.length === LONGEST_POD_NAME ? pod : POD_NAME.exec(pod)?.[1])?.slice(
    0,
    KEPT_LENGTH,
  );
  const cluster = metadata.get(KUBE_CA_KEY) ?? metadata.get(KUBE_CLUSTER_KEY);
  return name === undefined || cluster === undefined ? name : `${cluster}/${name}`;
}

/**
 * Returns the share of requests that gives a new pod the load of an old one, in percent.
 * @returns `undefined` unless a Deployment of the new version still has healthy pods of the old version
 */
export function podSharePercent(
  rollout: RolloutVersions,
  members: readonly Member[],
): number | undefined {
  const fresh = members.filter((one) => roleOf(rollout, one.metadata) === "fresh");
  const old = members.filter((one) => isHealthy(one) && roleOf(rollout, one.metadata) === "old");
  const updated = new Set(fresh.flatMap(({ metadata }) => deploymentOf(metadata) ?? []));
  if (!old.some(({ metadata }) => updated.has(deploymentOf(metadata) ?? ""))) return undefined;
  // A pod that is still starting must not find a larger share when it becomes healthy.
  const count = Math.max(1, fresh.filter(isHealthy).length);
  const share = (100 * count) / (count + old.length);
  return Math.floor(share) || Number(share.toPrecision(1));
}

/** Decides whether one pod must stay unready, so that Kubernetes keeps the pods of the serving version. */
export class ReadinessHold {
  /** When the pod last had a serving pod to protect. */
  #heldAtMs: number | undefined;

  /** @returns the reason, or `undefined` if the pod may become ready */
  review(
    own: Metadata,
    rollout: SteppedRollout | undefined,
    members: readonly Member[],
    nowMs: number,
  ): string | undefined {
    const deployment = deploymentOf(own);
    const hold = rollout && holdOf(rollout, roleOf(rollout, own), this.#heldAtMs !== undefined);
    if (deployment === undefined || rollout === undefined || hold === undefined) return undefined;
    const isProtected = (one: Member): boolean =>
      isHealthy(one) &&
      deploymentOf(one.metadata) === deployment &&
      hold.protects.includes(roleOf(rollout, one.metadata));
    if (members.some(isProtected)) this.#heldAtMs = nowMs;
    return nowMs - (this.#heldAtMs ?? -Infinity) < hold.patienceMs ? hold.why : undefined;
  }
}

interface Hold {
  readonly why: string;
  readonly protects: readonly RolloutRole[];
  readonly patienceMs: number;
}

const WAITING: Hold = {
  why: "the pod's version waits for its rollout",
  protects: ["old", "fresh", "retired"],
  patienceMs: RESTART_MS,
};

const JUDGED: Hold = {
  why: "the rollout of the pod's version has not reached its last step",
  protects: ["old"],
  patienceMs: RESTART_MS,
};

const REJECTED: Hold = {
  why: "the pod's version was withdrawn; deploy another one, or run `kubectl rollout undo`",
  protects: ["old"],
  patienceMs: REJECTED_RESTART_MS,
};

function holdOf(
  { state, step, steps }: SteppedRollout,
  role: RolloutRole,
  wasHeld: boolean,
): Hold | undefined {
  if (role === "waiting") return WAITING;
  // A new pod of a retired version comes from `kubectl rollout undo`, which must not wait for anything.
  if (role === "retired") return wasHeld ? REJECTED : undefined;
  if (role === "old" || state === "promoted" || state === "adopted") return undefined;
  if (state === "rolled-back" || state === "aborted") return REJECTED;
  return step < steps.length - 1 ? JUDGED : undefined;
}
