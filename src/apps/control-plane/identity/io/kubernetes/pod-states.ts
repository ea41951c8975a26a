import { isDeepStrictEqual } from "node:util";
import { UNSELECTED_CONDITION } from "../../../../../shared/core/kubernetes-metadata.ts";
import { MeshError } from "../../../../../shared/core/mesh-error.ts";
import { endpointTrafficLabels } from "../../../../../shared/kubernetes/core/endpoint-traffic.ts";
import {
  type CallingPod,
  findClosedInbound,
} from "../../../../../shared/kubernetes/core/network-policy.ts";
import {
  AGENT_LABEL,
  BLOCKED_STATE,
  POD_KIND,
  type PodReadiness,
  withoutVerdict,
} from "../../../../../shared/kubernetes/core/pod-readiness.ts";
import { excludesPod, selectsPod } from "../../../../../shared/kubernetes/core/service-selector.ts";
import type {
  FollowedObjects,
  KubernetesApi,
} from "../../../../../shared/kubernetes/kubernetes-api-types.ts";
import type { Prober, TcpProbeTarget } from "../../../../../shared/probe/prober.ts";
import type { Clock } from "../../../../../shared/timing/clock.ts";
import { repeatEvery } from "../../../../../shared/timing/repeat.ts";
import { type KnownPod, knownPod } from "./known-pod.ts";
import { type PodSurroundings, SurroundingsCache } from "./pod-surroundings.ts";
import { PolicyEnforcement } from "./policy-enforcement.ts";

/** The long-poll timeout, which is below the idle timeouts of common load balancers. */
const WAIT_MS = 25_000;

/** The interval for checking whether the Kubernetes watch has failed or recovered, to notify agents. */
const CHECK_MS = 1_000;

/** The limit on long polls per pod. A pod has one agent, but calls from its earlier connections may still be open. */
const MAX_WAITS_A_POD = 8;

const UNKNOWN = withoutVerdict("unknown", "the replica does not know the pod yet");

/** Tracks the readiness and placement of pods that run an agent. The watch starts with the first request. */
export class PodStates {
  readonly #api: KubernetesApi;
  readonly #clock: Clock;
  readonly #surroundings: SurroundingsCache;
  readonly #enforcement: PolicyEnforcement;
  readonly #byHolder = new Map<string, KnownPod>();
  readonly #byUid = new Map<string, KnownPod>();
  readonly #waiting = new Map<string, Set<() => void>>();
  #followed: FollowedObjects<KnownPod> | undefined;
  #stopChecks: (() => void) | undefined;

  constructor(api: KubernetesApi, clock: Clock, prober: Prober<TcpProbeTarget>) {
    this.#api = api;
    this.#clock = clock;
    this.#surroundings = new SurroundingsCache(api, this.#byUid, (affects) =>
      this.#wakeAll(affects),
    );
    this.#enforcement = new PolicyEnforcement(prober, clock, (host) =>
      this.#wakeAll(({ ip }) => ip === host),
    );
  }

  /** Resolves when the pod's readiness differs from `known`, or after a timeout. @throws MeshError LIMIT_REACHED */
  async next(
    holder: string,
    known: PodReadiness | undefined,
    signal: AbortSignal,
  ): Promise<PodReadiness> {
    const waiting = this.#waiting.get(holder) ?? new Set();
    if (waiting.size >= MAX_WAITS_A_POD)
      throw new MeshError("LIMIT_REACHED", `holder ${holder} already waits ${waiting.size} times`);
    const { promise, resolve, reject } = Promise.withResolvers<void>();
    const check = (): void =>
      void this.#of(holder).then(
        (now) => (signal.aborted || !isKnown(now, known)) && resolve(),
        reject,
      );
    const cancel = this.#clock.after(WAIT_MS, resolve);
    signal.addEventListener("abort", check);
    this.#waiting.set(holder, waiting.add(check));
    check();
    await promise.finally(() => {
      cancel();
      if (waiting.delete(check) && waiting.size === 0) this.#waiting.delete(holder);
    });
    return this.#of(holder);
  }

  stop(): void {
    this.#followed?.stop();
    this.#surroundings.stop();
    this.#enforcement.stop();
    this.#stopChecks?.();
  }

  async #of(holder: string): Promise<PodReadiness> {
    this.#followed ??= this.#follow();
    const { isForbidden, problem } = this.#followed;
    if (isForbidden) return withoutVerdict("unavailable", problem ?? "");
    const pod = this.#followed.isListed ? this.#byHolder.get(holder) : undefined;
    const around = pod && this.#surroundings.of(pod);
    if (pod === undefined || around === undefined) return UNKNOWN;
    const { state, detail, placement } = verdictOn(pod, around);
    // A node's own callers have no other pod, and still reach this one if only the kubelet has stopped.
    const isForAgent =
      pod.readiness.isNodeLost && state === "gated" && around.service?.routing.isNodeLocal;
    if (isForAgent) return { ...withoutVerdict("unknown", detail), placement };
    const readiness = { state, detail, placement, current: problem === undefined };
    const closed = findClosedInbound(around.policies, pod, () => this.#callersOf(pod));
    if (closed === undefined) return readiness;
    if (pod.ip !== "" && !(await this.#enforcement.isClosed(pod.ip, closed.port))) return readiness;
    const why = `callers cannot reach the agent; add the TCP port ${closed.port} to the NetworkPolicy ${closed.policy}`;
    return { ...readiness, state: BLOCKED_STATE, detail: why };
  }

  #callersOf({ namespace: own, service }: KnownPod): CallingPod[] {
    const others = [...this.#byUid.values()].filter(
      (one) => one.namespace !== own || one.service !== service,
    );
    return others.map(({ labels, namespace }) => ({
      labels,
      isInSameNamespace: namespace === own,
      namespaceLabels: this.#surroundings.labelsOfNamespace(namespace),
    }));
  }

  #follow(): FollowedObjects<KnownPod> {
    let problems = "";
    this.#stopChecks = repeatEvery(this.#clock, CHECK_MS, () => {
      const former = problems;
      problems = `${this.#followed?.problem} ${this.#surroundings.problems}`;
      if (problems !== former) this.#wakeAll();
    });
    return this.#api.follow(POD_KIND, {
      labelSelector: `${AGENT_LABEL}=true`,
      keep: knownPod,
      onListed: () => this.#wakeAll(),
      onChange: (_, pod, former) => this.#podChanged(pod, former),
    });
  }

  #podChanged(pod: KnownPod | undefined, former: KnownPod | undefined): void {
    if (former !== undefined) {
      this.#byHolder.delete(former.holder);
      this.#byUid.delete(former.uid);
    }
    if (pod !== undefined) {
      this.#byHolder.set(pod.holder, pod);
      this.#byUid.set(pod.uid, pod);
      if (pod.uid !== former?.uid) this.#surroundings.podAdded(pod);
    }
    for (const one of [pod, former]) if (one !== undefined) this.#wake(one.holder);
  }

  #wakeAll(affects?: (pod: KnownPod) => boolean): void {
    for (const holder of this.#waiting.keys()) {
      const pod = this.#byHolder.get(holder);
      if (affects === undefined || (pod && affects(pod))) this.#wake(holder);
    }
  }

  #wake(holder: string): void {
    for (const check of this.#waiting.get(holder) ?? []) check();
  }
}

function isKnown(now: PodReadiness, known: PodReadiness | undefined): boolean {
  const isSame =
    now.state === known?.state && now.detail === known.detail && now.current === known.current;
  return isSame && isDeepStrictEqual(now.placement, known.placement);
}

function verdictOn(
  pod: KnownPod,
  { zone, service, hints, plainZones }: PodSurroundings,
): Omit<PodReadiness, "current"> {
  const { node } = pod;
  if (service === undefined || !selectsPod(service, pod.labels)) {
    const unselected = {
      state: UNSELECTED_CONDITION,
      detail: `the Service ${pod.service} does not select the pod`,
    };
    const isExcluded = service !== undefined && excludesPod(service, pod.labels, pod.whileSelected);
    return {
      ...(isExcluded ? unselected : pod.readiness),
      placement: { zone, node, labels: new Map() },
    };
  }
  const labels = endpointTrafficLabels(service.routing, service.isHeadless, {
    node,
    hints,
    isMixed: plainZones !== undefined,
    plainZones,
    portCount: pod.inbound.length,
    ports: service.ports.map(({ port, targetPort = port }) => [
      port,
      typeof targetPort === "string" ? pod.namedPorts.get(targetPort) : targetPort,
    ]),
  });
  const published = {
    state: "ready",
    detail: `the Service ${pod.service} also publishes pods that are not ready`,
  };
  return {
    ...(service.routing.publishesUnready ? published : pod.readiness),
    placement: { zone, node, labels },
  };
}
