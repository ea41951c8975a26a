/**
 * How a rollout and the rolling update of a Kubernetes workload take turns. Kubernetes removes old pods only as new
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
import { trafficOf } from "../../shared/core/kubernetes-traffic.ts";
import { type RolloutRole, type RolloutVersions, roleOf } from "./rollout-roles.ts";

/** A Deployment's pod is named after it, followed by a hash and a random suffix in Kubernetes' alphabet without vowels. */
const POD_NAME = /^(.+)-[b-df-hj-np-tv-xz24-9]{6,10}-[b-df-hj-np-tv-xz24-9]{5}$/;

/** Kubernetes cuts the hash off a name that would be longer. This much of the Deployment's name always remains. */
const LONGEST_POD_NAME = 63;
const KEPT_LENGTH = 46;

/** The pods of a DaemonSet have a hash in this label, and those of a StatefulSet have `NAME-HASH`. */
const REVISION_LABEL = "controller-revision-hash";

/** The length of the random end of a DaemonSet's pod names. */
const SUFFIX_LENGTH = 5;

/** By default, a StatefulSet replaces no pod while one is unready, not even that pod after an undo or a repair. */
const MAX_REJECTED_STATEFUL_MS = 600_000;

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
 * Identifies a pod's Deployment, StatefulSet or DaemonSet, whose name may also exist in other clusters of the mesh.
 * @returns `undefined` if the instance is no pod of such a workload
 */
export function workloadOf(metadata: Metadata): string | undefined {
  const name = workloadNameOf(metadata);
  const cluster = metadata.get(KUBE_CA_KEY) ?? metadata.get(KUBE_CLUSTER_KEY);
  return name === undefined || cluster === undefined ? name : `${cluster}/${name}`;
}

function workloadNameOf(metadata: Metadata): string | undefined {
  const pod = metadata.get(KUBE_POD_KEY);
  if (pod === undefined) return undefined;
  if (isOfStatefulSet(metadata)) return `StatefulSet ${pod.replace(/-\d+$/, "")}`;
  // The callers of a node-local Service have no use for the old pods of other nodes.
  if (metadata.has(REVISION_LABEL))
    return `DaemonSet ${pod.slice(0, -SUFFIX_LENGTH)} ${trafficOf({ metadata }).onlyNode ?? ""}`;
  return (pod.length === LONGEST_POD_NAME ? pod : POD_NAME.exec(pod)?.[1])?.slice(0, KEPT_LENGTH);
}

function isOfStatefulSet(metadata: Metadata): boolean {
  return metadata.get(REVISION_LABEL)?.includes("-") === true;
}

/**
 * Returns the share of requests that gives a new pod the load of an old one, in percent.
 * @returns `undefined` unless a workload of the new version still has healthy pods of the old version
 */
export function podSharePercent(
  rollout: RolloutVersions,
  members: readonly Member[],
): number | undefined {
  const fresh = members.filter((one) => roleOf(rollout, one.metadata) === "fresh");
  const old = members.filter((one) => isHealthy(one) && roleOf(rollout, one.metadata) === "old");
  const updated = new Set(fresh.flatMap(({ metadata }) => workloadOf(metadata) ?? []));
  if (!old.some(({ metadata }) => updated.has(workloadOf(metadata) ?? ""))) return undefined;
  // A pod that is still starting must not find a larger share when it becomes healthy.
  const count = Math.max(1, fresh.filter(isHealthy).length);
  const share = (100 * count) / (count + old.length);
  return Math.floor(share) || Number(share.toPrecision(1));
}

/** Decides whether one pod must stay unready, so that Kubernetes keeps the pods of the serving version. */
export class ReadinessHold {
  /** When the pod last had a serving pod to protect. */
  #heldAtMs: number | undefined;
  #rejectedAtMs: number | undefined;

  /** @returns the reason, or `undefined` if the pod may become ready */
  review(
    own: Metadata,
    rollout: SteppedRollout | undefined,
    members: readonly Member[],
    nowMs: number,
  ): string | undefined {
    const workload = workloadOf(own);
    const hold = rollout && holdOf(rollout, roleOf(rollout, own), this.#heldAtMs !== undefined);
    if (workload === undefined || rollout === undefined || hold === undefined) return undefined;
    this.#rejectedAtMs = hold === REJECTED ? (this.#rejectedAtMs ?? nowMs) : undefined;
    const rejectedForMs = nowMs - (this.#rejectedAtMs ?? nowMs);
    if (isOfStatefulSet(own) && rejectedForMs >= MAX_REJECTED_STATEFUL_MS) return undefined;
    const isProtected = (one: Member): boolean =>
      isHealthy(one) &&
      // A StatefulSet's pod has the name of its predecessor, which may still be listed.
      one.metadata.get(KUBE_POD_KEY) !== own.get(KUBE_POD_KEY) &&
      workloadOf(one.metadata) === workload &&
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
  why: "the pod's version was withdrawn; deploy another one, or run `kubectl rollout undo`, and in a StatefulSet then delete this pod",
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
