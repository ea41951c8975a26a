import { yieldsToPlainPods } from "../../balancing/core/pod-locality.ts";
import { isUnregisteredPort } from "../../routing/core/port-choice.ts";
import { hostName } from "../../routing/core/request-match.ts";
import { type NamedService, serviceOfName } from "../../routing/core/upstream.ts";
import { portOf } from "../../shared/core/host-port.ts";
import { POD_CONDITION_KEY, UNSELECTED_CONDITION } from "../../shared/core/kubernetes-metadata.ts";
import type { Log } from "../../shared/log/log.ts";
import type { NameResolver } from "../../shared/network/name-resolver.ts";
import type { PodNames } from "../../shared/network/pod-names.ts";
import type { Clock } from "../../shared/timing/clock.ts";
import type { ServiceTable } from "../upstream/service-table.ts";
import type { UpstreamService } from "../upstream/upstream-service.ts";

/** Bounds the cache of decisions, because clients choose the host names. */
const MAX_NAMES = 1_000;

/** The age at which a cached decision is refreshed. The stale decision is used during the refresh. */
const REVIEW_AFTER_MS = 2_000;

export interface MeshHostDetectorOptions {
  readonly clock: Clock;
  readonly log: Log;
  readonly resolver: NameResolver;
  readonly namespace: string;
  readonly isInPod: boolean;
  readonly podNames?: PodNames | undefined;
  /** Whether the mesh is strict, so that a pod must not guess that a name is outside it. */
  readonly isStrict: () => boolean;
  /** How long to wait for the control plane before a guess, and before a call that may not guess fails. */
  readonly waitMs: { readonly toGuess: number; readonly toFail: number };
  /** Checks whether a service exists. Resolves with `undefined` if the control plane does not respond in time. */
  readonly exists: (named: NamedService, waitMs: number) => Promise<boolean | undefined>;
  /** Returns this agent's cached state of a service. */
  readonly known: (
    named: NamedService,
  ) => Pick<UpstreamService, "rules" | "loads" | "settings"> | undefined;
}

export function createServiceLookups(
  table: ServiceTable,
): Pick<MeshHostDetectorOptions, "exists" | "known"> {
  return {
    known: ({ namespace, service }) => table.lookup(namespace, service),
    async exists({ namespace, service }, waitMs) {
      const found = await table.waitFor(namespace, service, waitMs);
      return found && table.entry(found.key)?.exists;
    },
  };
}

/** `unknown` if nothing has answered for a name yet, and a call in plaintext is no option. */
export type HostVerdict = boolean | "unknown";

interface Decision {
  /** The last definite answer. */
  isService: boolean | undefined;
  isClusterName: boolean;
  /** On a machine: whether DNS has ever resolved the name; `undefined` before the first lookup. */
  wasHost: boolean | undefined;
  /** On a machine: whether calls were kept in the mesh for a service that did not exist yet. */
  wasAwaited: boolean;
  named?: NamedService | undefined;
  atMs: number;
  pending: Promise<void> | undefined;
  wasReported: boolean;
}

/**
 * Decides whether a host name that is not a declared upstream refers to a mesh service.
 * - In a pod, a Service's DNS names do, unless the Service selects only pods outside the mesh.
 * - On a machine, a short name does, unless DNS resolves it: the real host may have other ports. The service need not
 *   exist yet, because a gRPC client that gets no connection waits for up to two minutes before it tries again.
 */
export class MeshHostDetector {
  readonly #options: MeshHostDetectorOptions;
  readonly #decisions = new Map<string, Decision>();

  constructor(options: MeshHostDetectorOptions) {
    this.#options = options;
  }

  get isInPod(): boolean {
    return this.#options.isInPod;
  }

  /** @returns a cached result, or a promise that never rejects on the first request for a name */
  isService(host: string): HostVerdict | Promise<HostVerdict> {
    const { isInPod } = this.#options;
    const name = hostName(host);
    const isCandidate = isInPod || !name.includes(".");
    const named = isCandidate && name !== "localhost" ? this.serviceOf(name) : undefined;
    if (named === undefined) return false;
    const decision = this.#decisionOf(name);
    // A name that is neither a host nor a service may become either at any moment.
    if (this.#isStale(decision) || isAwaited(decision))
      decision.pending ??= this.#review(decision, named, host);
    const decided = (): HostVerdict => {
      decision.wasAwaited ||= isAwaited(decision);
      if (isAwaited(decision)) return true;
      const found = decision.named ?? named;
      const isKnown =
        decision.isService === true || (decision.isClusterName && this.#hasInstances(found));
      if (isKnown) return !this.#isOutside(found, host);
      return decision.isService === undefined && !this.#mayGuess ? "unknown" : false;
    };
    const hasAnswer =
      decision.isService !== undefined || (decision.atMs > -Infinity && this.#mayGuess);
    return hasAnswer && !isAwaited(decision)
      ? decided()
      : Promise.resolve(decision.pending).then(decided);
  }

  /** Whether a host that is outside the mesh may name a Kubernetes Service, whose next pod may have an agent. */
  mayJoin(host: string): boolean {
    return this.#decisions.get(hostName(host))?.isClusterName === true;
  }

  hasLeft(host: string): boolean {
    if (!this.#options.isInPod) {
      const decision = this.#decisions.get(hostName(host));
      if (decision?.wasAwaited !== true || decision.isService === true) return false;
      // Each request in a tunnel asks, and must not cause a lookup of its own.
      if (this.#isStale(decision)) void this.isService(host);
      return decision.wasHost === true;
    }
    const named = this.serviceOf(hostName(host));
    return named !== undefined && this.#isOutside(named, host);
  }

  serviceOf(name: string): NamedService | undefined {
    const { namespace, podNames } = this.#options;
    if (podNames?.aliases.includes(name)) return undefined;
    const own = podNames?.namespaces[0] ?? namespace;
    return this.#decisions.get(name)?.named ?? serviceOfName(name, own, podNames?.domain);
  }

  #isStale({ atMs }: Decision): boolean {
    return this.#options.clock.nowMs() - atMs >= REVIEW_AFTER_MS;
  }

  /** On a machine, a name without an answer does not resolve, so its calls fail anyway. */
  get #mayGuess(): boolean {
    return !this.#options.isInPod || !this.#options.isStrict();
  }

  /** Finds the Service to which a short name leads if the pod's search list has several namespaces. */
  async #search(name: string): Promise<NamedService | undefined> {
    const { namespaces = [] } = this.#options.podNames ?? {};
    if (namespaces.length < 2 || name.includes(".")) return undefined;
    for (const namespace of namespaces) {
      const isThere = await this.#resolves(`${name}.${namespace}.svc`);
      if (isThere === undefined) return this.serviceOf(name);
      if (isThere) return { namespace, service: name };
    }
    return { namespace: namespaces[0] ?? "", service: name };
  }

  /**
   * Whether only Kubernetes can serve a call: no pod in the mesh has the called port, or none can take the call while
   * the Service has pods without an agent. Not cached, so that a new instance is used immediately.
   */
  #isOutside(named: NamedService, host: string): boolean {
    const service = this.#options.isInPod ? this.#options.known(named) : undefined;
    if (service === undefined) return false;
    const { place } = service.settings;
    let isOutside = service.rules === undefined;
    for (const load of service.loads) {
      const { endpoint } = load;
      if (endpoint.metadata.get(POD_CONDITION_KEY) === UNSELECTED_CONDITION) continue;
      if (isUnregisteredPort(endpoint, portOf(host) ?? 80)) isOutside = true;
      else if (!yieldsToPlainPods(load, place)) return false;
    }
    return isOutside;
  }

  /** A pod is ready as soon as it has registered, so a cached decision must not send calls around its agent. */
  #hasInstances(named: NamedService): boolean {
    const [first] = this.#options.known(named)?.loads ?? [];
    return first !== undefined;
  }

  #decisionOf(name: string): Decision {
    const known = this.#decisions.get(name);
    if (known !== undefined) return known;
    if (this.#decisions.size >= MAX_NAMES) this.#makeRoom();
    const decision: Decision = {
      isService: undefined,
      isClusterName: false,
      wasHost: undefined,
      wasAwaited: false,
      atMs: -Infinity,
      pending: undefined,
      wasReported: false,
    };
    this.#decisions.set(name, decision);
    return decision;
  }

  /** Forgets outside domains first, because only the control plane could decide the other names again. */
  #makeRoom(): void {
    for (const [name, { isClusterName }] of this.#decisions)
      if (!isClusterName) this.#decisions.delete(name);
    if (this.#decisions.size >= MAX_NAMES) this.#decisions.clear();
  }

  async #review(decision: Decision, given: NamedService, host: string): Promise<void> {
    const { clock, isInPod, exists, waitMs } = this.#options;
    const name = hostName(host);
    decision.named = await this.#search(name);
    const named = decision.named ?? given;
    // Only a definite answer may take a name out of the mesh. While DNS fails, the control plane decides alone.
    const isDomain =
      isInPod && name.split(".").length === 2 && (await this.#resolves(`${name}.svc`)) === false;
    decision.isClusterName = isInPod && !isDomain;
    if (isDomain) decision.isService = false;
    else if (!isInPod && (await this.#isHost(decision, name))) {
      decision.isService = false;
      void exists(named, waitMs.toGuess).then(
        (isSo) => isSo && this.#report(decision, host, RESOLVES),
      );
    } else {
      const isSo = await exists(named, this.#mayGuess ? waitMs.toGuess : waitMs.toFail);
      decision.isService = isSo ?? decision.isService;
      const goesAround = decision.isService === undefined ? this.#mayGuess : !decision.isService;
      if (isInPod && isSo === undefined && goesAround) this.#report(decision, host, UNKNOWN);
    }
    decision.atMs = clock.nowMs();
    decision.pending = undefined;
  }

  async #isHost(decision: Decision, name: string): Promise<boolean> {
    const isHost = (await this.#resolves(name)) === true;
    decision.wasHost ||= isHost;
    return isHost;
  }

  /** @returns `undefined` if no name server has answered */
  #resolves(name: string): Promise<boolean | undefined> {
    return this.#options.resolver.addresses(name).then(
      (found) => found.length > 0,
      ({ code }: { readonly code?: string }) => (code === "ENOTFOUND" ? false : undefined),
    );
  }

  #report(decision: Decision, host: string, why: string): void {
    if (decision.wasReported) return;
    decision.wasReported = true;
    const upstream = `${hostName(host)}:${portOf(host) ?? 80}`;
    const how = this.#options.isInPod ? "the annotation weir.mesh/upstream:" : "--upstream";
    this.#options.log.warn(
      {},
      `calls to ${upstream} go around the mesh, ${why}; to call the service, add ${how} ${upstream}`,
    );
  }
}

function isAwaited({ wasHost, isService }: Decision): boolean {
  return wasHost === false && isService !== true;
}

const RESOLVES = "because that name is a host as well as a service";
const UNKNOWN = "because no control plane has said whether that name is a service";
