import { isDeepStrictEqual } from "node:util";
import {
  ENDPOINT_SLICE,
  type EndpointHints,
  SERVICE_NAME_LABEL,
} from "../../../../../shared/kubernetes/core/endpoint-traffic.ts";
import {
  NETWORK_POLICY_KIND,
  type NetworkPolicy,
} from "../../../../../shared/kubernetes/core/network-policy.ts";
import {
  type KubernetesKind,
  type KubernetesObject,
  NAMESPACE_KIND,
  objectKey,
} from "../../../../../shared/kubernetes/core/object.ts";
import { SERVICE_KIND } from "../../../../../shared/kubernetes/core/service-selector.ts";
import type {
  FollowedObjects,
  FollowOptions,
  KubernetesApi,
} from "../../../../../shared/kubernetes/kubernetes-api-types.ts";
import { type KnownPod, type KnownService, knownService } from "./known-pod.ts";

const NODE_KIND: KubernetesKind = { apiVersion: "v1", kind: "Node", plural: "nodes" };

type Labels = Readonly<Record<string, string>>;

const ZONE_LABEL = "topology.kubernetes.io/zone";

interface Slice extends KubernetesObject {
  readonly endpoints?:
    | readonly {
        readonly hints?: EndpointHints;
        readonly conditions?: { readonly ready?: boolean; readonly terminating?: boolean };
        readonly targetRef?: { readonly uid?: string };
      }[]
    | null;
}

interface ListedPod {
  readonly isReady: boolean;
  readonly hints: EndpointHints | undefined;
}

interface KnownSlice {
  readonly service: string;
  /** The pods that are not terminating, by UID. */
  readonly pods: ReadonlyMap<string, ListedPod>;
}

export interface PodSurroundings {
  readonly zone: string;
  /** The Service with the name of the pod's service. */
  readonly service: KnownService | undefined;
  readonly hints: EndpointHints | undefined;
  readonly policies: readonly NetworkPolicy[];
  /** Set if the Service has pods that do not register as its instances: the zones that their hints name. */
  readonly plainZones: readonly string[] | undefined;
}

/** Watches the objects that affect pods with agents. Each watch starts when the first pod needs it. */
export class SurroundingsCache {
  readonly #api: KubernetesApi;
  readonly #changed: (affects: (pod: KnownPod) => boolean) => void;
  readonly #watches = new Map<KubernetesKind, FollowedObjects<unknown>>();
  /** Keyed by namespace, and then by the object's key. */
  readonly #policies = new Map<string, Map<string, NetworkPolicy>>();
  /** Keyed by the Service's key, and then by the slice's. */
  readonly #slices = new Map<string, Map<string, KnownSlice>>();

  /** The results of `#plainZones`, because each pod of a large Service asks after every change. */
  readonly #mixed = new Map<string, string[] | undefined>();
  readonly #pods: ReadonlyMap<string, KnownPod>;

  /** @param pods the pods with agents, by UID */
  constructor(
    api: KubernetesApi,
    pods: ReadonlyMap<string, KnownPod>,
    changed: (affects: (pod: KnownPod) => boolean) => void,
  ) {
    this.#api = api;
    this.#pods = pods;
    this.#changed = changed;
  }

  /** A text that changes whenever a watch fails or recovers. */
  get problems(): string {
    return Array.from(this.#watches.values(), ({ problem }) => problem).join();
  }

  /** @returns `undefined` until the needed objects are listed. A kind that the replica may not read counts as empty. */
  of(pod: KnownPod): PodSurroundings | undefined {
    const key = serviceKeyOf(pod);
    const nodes = this.#nodes();
    const services = pod.service === "" ? undefined : this.#services();
    const service = services?.objects.get(key);
    const needed = [
      nodes,
      services,
      pod.inbound.length > 0 ? this.#followPolicies() : undefined,
      this.#policies.has(pod.namespace) ? this.#namespaces() : undefined,
      service && this.#followSlices(),
    ];
    if (needed.some((one) => one && !one.isListed && !one.isForbidden && !one.isUnknownKind))
      return undefined;
    const slices = [...(this.#slices.get(key)?.values() ?? [])];
    const listed = slices.find(({ pods }) => pods.has(pod.uid))?.pods.get(pod.uid);
    const zone = nodes.objects.get(pod.node) ?? "";
    // Kubernetes gives hints only to ready pods, but a pod serves in the mesh for a moment before and after.
    const ownHints = { forNodes: [{ name: pod.node }], forZones: [{ name: zone || "-" }] };
    return {
      zone,
      service,
      hints: service?.routing.hasHints && (listed?.isReady ? listed.hints : ownHints),
      plainZones: service && this.#plainZones(key, slices),
      policies: [...(this.#policies.get(pod.namespace)?.values() ?? [])],
    };
  }

  /** Call this for a new pod, which its Service's slices may have listed first. */
  podAdded(pod: KnownPod): void {
    const key = serviceKeyOf(pod);
    const wasMixed = this.#mixed.get(key);
    this.#mixed.delete(key);
    if (wasMixed) this.#changed((other) => serviceKeyOf(other) === key);
  }

  labelsOfNamespace(name: string): Labels {
    return this.#namespaces().objects.get(name) ?? { "kubernetes.io/metadata.name": name };
  }

  stop(): void {
    for (const watch of this.#watches.values()) watch.stop();
  }

  #plainZones(key: string, slices: readonly KnownSlice[]): string[] | undefined {
    if (slices.length === 0 || this.#mixed.has(key)) return this.#mixed.get(key);
    const plain = slices
      .flatMap(({ pods }) => [...pods])
      .filter(([uid]) => {
        const pod = this.#pods.get(uid);
        return pod === undefined || serviceKeyOf(pod) !== key;
      });
    const hinted = plain.flatMap(([, { isReady, hints }]) => (isReady && hints?.forZones) || []);
    const zones =
      plain.length === 0 ? undefined : [...new Set(hinted.map(({ name }) => name))].sort();
    this.#mixed.set(key, zones);
    return zones;
  }

  #nodes(): FollowedObjects<string> {
    return this.#follow(NODE_KIND, (name, pod) => pod.node === name, {
      isMetadataOnly: true,
      keep: ({ metadata }) => metadata.labels?.[ZONE_LABEL] ?? "",
    });
  }

  #namespaces(): FollowedObjects<Labels> {
    return this.#follow(NAMESPACE_KIND, (_, pod) => !pod.isAgentReady, {
      isMetadataOnly: true,
      keep: ({ metadata }) => metadata.labels ?? {},
    });
  }

  #services(): FollowedObjects<KnownService> {
    return this.#follow(SERVICE_KIND, (key, pod) => serviceKeyOf(pod) === key, {
      keep: knownService,
    });
  }

  #followPolicies(): FollowedObjects<NetworkPolicy> {
    return this.#follow(NETWORK_POLICY_KIND, isInNamespace, {
      keep: ({ metadata: { name }, spec = {} }: NetworkPolicy): NetworkPolicy => ({
        metadata: { name },
        spec,
      }),
      onChange: (key, policy) =>
        regroup(this.#policies, key.slice(0, key.indexOf("/")), key, policy),
    });
  }

  #followSlices(): FollowedObjects<KnownSlice> {
    const affects = (_: string, pod: KnownPod, slice: KnownSlice): boolean =>
      serviceKeyOf(pod) === slice.service;
    return this.#follow(ENDPOINT_SLICE, affects, {
      keep: knownSlice,
      onChange: (key, slice, former) => {
        for (const one of [slice, former]) this.#mixed.delete(one?.service ?? "");
        if (former) regroup(this.#slices, former.service, key, undefined);
        if (slice) regroup(this.#slices, slice.service, key, slice);
      },
    });
  }

  #follow<Given extends KubernetesObject, Kept>(
    kind: KubernetesKind,
    affects: (key: string, pod: KnownPod, kept: Kept) => boolean,
    options: FollowOptions<Given, Kept>,
  ): FollowedObjects<Kept> {
    const known = this.#watches.get(kind) as FollowedObjects<Kept> | undefined;
    if (known !== undefined) return known;
    const watch: FollowedObjects<Kept> = this.#api.follow<Given, Kept>(kind, {
      ...options,
      onListed: () => this.#changed(() => true),
      onChange: (key, kept, former) => {
        if (isDeepStrictEqual(kept, former)) return;
        options.onChange?.(key, kept, former);
        if (watch.isListed) this.#changed((pod) => affects(key, pod, (kept ?? former) as Kept));
      },
    });
    this.#watches.set(kind, watch);
    return watch;
  }
}

function serviceKeyOf({ namespace, service }: KnownPod): string {
  return objectKey({ namespace, name: service });
}

function isInNamespace(key: string, { namespace }: KnownPod): boolean {
  return key.startsWith(`${namespace}/`);
}

function knownSlice({ metadata: { namespace, labels }, endpoints }: Slice): KnownSlice {
  const pods = new Map<string, ListedPod>();
  for (const { hints, conditions, targetRef } of endpoints ?? [])
    if (targetRef?.uid && !conditions?.terminating)
      pods.set(targetRef.uid, { hints, isReady: conditions?.ready !== false });
  return { service: objectKey({ namespace, name: labels?.[SERVICE_NAME_LABEL] ?? "" }), pods };
}

function regroup<T>(
  groups: Map<string, Map<string, T>>,
  name: string,
  key: string,
  value: T | undefined,
): void {
  const group = groups.get(name) ?? new Map<string, T>();
  if (value === undefined) group.delete(key);
  else group.set(key, value);
  if (group.size === 0) groups.delete(name);
  else groups.set(name, group);
}
