import { UNSELECTED_CONDITION } from "../../../../../shared/core/kubernetes-metadata.ts";
import { MeshError } from "../../../../../shared/core/mesh-error.ts";
import {
  type KubernetesObject,
  type ObjectName,
  objectKey,
} from "../../../../../shared/kubernetes/core/object.ts";
import {
  AGENT_LABEL,
  POD_KIND,
  type PodReadiness,
  type RunningPod,
  readinessOfPod,
  SERVICE_ANNOTATION,
} from "../../../../../shared/kubernetes/core/pod-readiness.ts";
import {
  SERVICE_KIND,
  type ServiceSelector,
  selectsPod,
  WHILE_SELECTED_ANNOTATION,
} from "../../../../../shared/kubernetes/core/service-selector.ts";
import type {
  FollowedObjects,
  KubernetesApi,
} from "../../../../../shared/kubernetes/kubernetes-api-types.ts";
import type { Clock } from "../../../../../shared/timing/clock.ts";
import { repeatEvery } from "../../../../../shared/timing/repeat.ts";
import { holderOfPod } from "../enrolment/names.ts";

/** The long-poll timeout, which is below the idle timeouts of common load balancers. */
const WAIT_MS = 25_000;

/** The interval for checking whether the Kubernetes watch has failed or recovered, to notify agents. */
const CHECK_MS = 1_000;

/** The limit on long polls per pod. A pod has one agent, but calls from its earlier connections may still be open. */
const MAX_WAITS_A_POD = 8;

const UNKNOWN = { state: "unknown", detail: "the replica does not know the pod yet" };

interface KnownPod extends Omit<PodReadiness, "current"> {
  readonly holder: string;
  /** The Kubernetes Service that must select the pod, and the pod's labels. */
  readonly follows: { readonly service: ObjectName; readonly labels: Labels } | undefined;
}

type Labels = Readonly<Record<string, string>>;

/** Tracks the kubelet-reported readiness of pods that run an agent. The watch starts with the first request. */
export class PodStates {
  readonly #api: KubernetesApi;
  readonly #clock: Clock;
  readonly #byHolder = new Map<string, KnownPod>();
  readonly #waiting = new Map<string, Set<() => void>>();
  #followed: FollowedObjects<KnownPod> | undefined;
  #services: FollowedObjects<ServiceSelector> | undefined;
  #stopChecks: (() => void) | undefined;

  constructor(api: KubernetesApi, clock: Clock) {
    this.#api = api;
    this.#clock = clock;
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
    const { promise, resolve } = Promise.withResolvers<void>();
    const check = (): void => {
      const { state, detail, current } = this.#of(holder);
      const isKnown = state === known?.state && detail === known.detail;
      if (!isKnown || current !== known.current || signal.aborted) resolve();
    };
    const cancel = this.#clock.after(WAIT_MS, resolve);
    signal.addEventListener("abort", check);
    this.#waiting.set(holder, waiting.add(check));
    check();
    await promise;
    cancel();
    if (waiting.delete(check) && waiting.size === 0) this.#waiting.delete(holder);
    return this.#of(holder);
  }

  stop(): void {
    this.#followed?.stop();
    this.#services?.stop();
    this.#stopChecks?.();
  }

  #of(holder: string): PodReadiness {
    this.#followed ??= this.#follow();
    const { isForbidden, problem } = this.#followed;
    if (isForbidden) return { state: "unavailable", detail: problem ?? "", current: false };
    const pod = this.#byHolder.get(holder);
    const { state, detail } = pod ?? UNKNOWN;
    const readiness = { state, detail, current: pod !== undefined && problem === undefined };
    if (pod?.follows === undefined) return readiness;
    this.#services ??= this.#followServices();
    const { objects, isListed, isForbidden: isUnknowable } = this.#services;
    if (!isListed && !isUnknowable) return { ...UNKNOWN, current: false };
    const { service, labels } = pod.follows;
    const selection = objects.get(objectKey(service));
    if (selection === undefined || selectsPod(selection, labels)) return readiness;
    const why = `the Service ${service.name} does not select the pod`;
    return { ...readiness, state: UNSELECTED_CONDITION, detail: why };
  }

  #followServices(): FollowedObjects<ServiceSelector> {
    return this.#api.follow(SERVICE_KIND, {
      keep: ({
        spec,
      }: KubernetesObject & { readonly spec?: ServiceSelector }): ServiceSelector => ({
        type: spec?.type,
        selector: spec?.selector,
      }),
      onListed: () => this.#wakeAll(),
      onChange: () => this.#services?.isListed && this.#wakeAll(),
    });
  }

  #follow(): FollowedObjects<KnownPod> {
    let problems = "";
    this.#stopChecks = repeatEvery(this.#clock, CHECK_MS, () => {
      const former = problems;
      problems = `${this.#followed?.problem} ${this.#services?.problem}`;
      if (problems !== former) this.#wakeAll();
    });
    return this.#api.follow(POD_KIND, {
      labelSelector: `${AGENT_LABEL}=true`,
      keep: knownPod,
      onListed: () => this.#wakeAll(),
      onChange: (_, pod, former) => {
        if (former !== undefined) this.#byHolder.delete(former.holder);
        if (pod !== undefined) this.#byHolder.set(pod.holder, pod);
        for (const one of [pod, former]) if (one !== undefined) this.#wake(one.holder);
      },
    });
  }

  #wakeAll(): void {
    for (const holder of this.#waiting.keys()) this.#wake(holder);
  }

  #wake(holder: string): void {
    for (const check of this.#waiting.get(holder) ?? []) check();
  }
}

function knownPod(pod: RunningPod): KnownPod {
  const { namespace, uid = "", labels = {}, annotations = {} } = pod.metadata;
  const account = `${namespace}/${pod.spec.serviceAccountName ?? "default"}`;
  const service = { namespace, name: annotations[SERVICE_ANNOTATION] ?? "" };
  const follows =
    annotations[WHILE_SELECTED_ANNOTATION] === "true" ? { service, labels } : undefined;
  return { ...readinessOfPod(pod), holder: holderOfPod(account, uid), follows };
}
