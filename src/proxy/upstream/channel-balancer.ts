import type { EndpointLoad } from "../../balancing/core/endpoint-load.ts";
import { operationOf, operationOfRule } from "../../routing/core/operation.ts";
import type { RouteRequest } from "../../routing/core/request-match.ts";
import { isSameConnectionTarget } from "../../routing/core/same-place.ts";
import type { ServiceKey } from "../../shared/core/names.ts";
import { startPeerTimeout } from "../../shared/core/peer-timeout.ts";
import type { Random } from "../../shared/core/random.ts";
import type { Clock } from "../../shared/timing/clock.ts";
import { ChannelFailover } from "../failover/channel-failover.ts";
import { affinityKeyInRequest, hashOfKey } from "../request/affinity-key.ts";
import { RequestRouting } from "../request/request-routing.ts";
import {
  createInProcessRouter,
  type InProcessRequest,
  type RequestRouter,
} from "../request/router.ts";
import { countRequest } from "../telemetry/count-request.ts";
import type {
  CallRequest,
  CallRoute,
  ChannelEndpoint,
  ChannelService,
  ChannelServiceState,
  ChannelServices,
  EndedCall,
} from "./channel-balancing.ts";
import { BalancedEndpoint } from "./channel-endpoint.ts";
import type { UnreachableEjector } from "./ejections.ts";
import type { EndpointBalancer } from "./endpoint-choice.ts";
import { RoutedCall, type RoutedCallContext } from "./routed-call.ts";
import { RoutedServiceWatcher } from "./routed-entries.ts";
import type { ServiceEntry, ServiceTable } from "./service-table.ts";
import type { UpstreamService } from "./upstream-service.ts";

/** The timeout for a service's first update. A running control plane needs milliseconds, a starting one seconds. */
export const FIRST_UPDATE_WAIT_MS = 5_000;

export interface ChannelBalancerOptions {
  readonly table: ServiceTable;
  readonly clock: Clock;
  readonly random: Random;
  /** Default for services named without a namespace. */
  readonly namespace: string;
  /** Returns the service name under which this process makes calls. Default: none. */
  readonly caller?: () => string;
  /** Probes the unreachable endpoints of services that span regions. Default: none is probed. */
  readonly ejections?: UnreachableEjector;
}

export class ChannelBalancer implements ChannelServices {
  readonly #options: ChannelBalancerOptions;
  /** The hash key that replaces a client address. All channels of a process share it, and so pick the same endpoint. */
  readonly #clientKey: number;

  constructor(options: ChannelBalancerOptions) {
    this.#options = options;
    this.#clientKey = Math.floor(options.random() * 2 ** 32);
  }

  open(namespace: string | undefined, service: string): ChannelService | undefined {
    const { table } = this.#options;
    const entry = table.subscribe(namespace ?? this.#options.namespace, service);
    if (entry === undefined) return undefined;
    return new BalancedService(entry, this.#options, this.#clientKey);
  }
}

const NOTHING_TRIED: readonly EndpointLoad[] = [];

/** One channel's view of a service. Load and policy are shared by the whole process. */
class BalancedService implements ChannelService, RoutedCallContext {
  readonly key: ServiceKey;
  readonly #entry: ServiceEntry;
  readonly clock: Clock;
  readonly random: Random;
  readonly #clientKey: number;
  readonly #router: RequestRouter<InProcessRequest>;
  readonly #listeners = new Set<() => void>();
  readonly #entries: RoutedServiceWatcher;
  readonly #cancelTimer: () => void;
  readonly #ejections: UnreachableEjector | undefined;
  /** Set once a service of this channel spans regions. */
  #failover: ChannelFailover | undefined;
  #isOverdue = false;
  #byLoad = new Map<EndpointLoad, BalancedEndpoint>();

  constructor(entry: ServiceEntry, options: ChannelBalancerOptions, clientKey: number) {
    this.key = entry.key;
    this.#entry = entry;
    const { table, clock, random, caller = () => "" } = options;
    this.#ejections = options.ejections;
    this.clock = clock;
    this.random = random;
    this.#clientKey = clientKey;
    this.#router = createInProcessRouter({ table, random, caller }, String(clientKey));
    this.#entries = new RoutedServiceWatcher(table, entry, () => this.#changed());
    this.#cancelTimer = startPeerTimeout(clock, FIRST_UPDATE_WAIT_MS, () => this.#overdue());
    if (this.state === "known") this.#cancelTimer();
    this.#refresh();
  }

  get state(): ChannelServiceState {
    if (this.#entry.origin !== "waiting") return "known";
    return this.#isOverdue ? "overdue" : "waiting";
  }

  get isHolding(): boolean {
    const { upstream } = this.#entry;
    return upstream.awaitsReplacement(
      undefined,
      (one) => upstream.targetOf(one, "grpc") !== undefined,
    );
  }

  endpoints(): Iterable<ChannelEndpoint> {
    return this.#byLoad.values();
  }

  subscribe(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  pick(
    unreachable: readonly ChannelEndpoint[],
    request?: CallRequest,
  ): ChannelEndpoint | undefined {
    const tried = unreachable.length === 0 ? NOTHING_TRIED : this.#loadsOf(unreachable);
    const { upstream } = this.#entry;
    const nowMs = this.clock.nowMs();
    const key = this.hashOf(upstream, request);
    const load = upstream.pick(nowMs, this.random, key, tried);
    return (
      load &&
      (this.#byLoad.get(load) ?? this.pickWithPort(upstream.choiceOf(undefined), key, tried))
    );
  }

  pickForeign(
    unready: readonly ChannelEndpoint[],
    request: CallRequest,
    route: CallRoute | undefined,
  ): ChannelEndpoint | "wait" | undefined {
    return this.#failover?.pick(
      unready as readonly BalancedEndpoint[],
      request,
      route as RoutedCall | undefined,
    );
  }

  streamRefused(endpoint: ChannelEndpoint, request: CallRequest): void {
    this.#failover?.streamRefused(endpoint as BalancedEndpoint, request);
  }

  pickWithPort(
    choice: EndpointBalancer,
    key: number,
    tried: readonly EndpointLoad[],
  ): BalancedEndpoint | undefined {
    const load = choice.pickWithPort(this.clock.nowMs(), this.random, key, tried, (one) =>
      this.#byLoad.has(one),
    );
    return load && this.#byLoad.get(load);
  }

  route(request: RouteRequest, path: string): CallRoute | undefined {
    const { upstream } = this.#entry;
    const { rules } = upstream;
    if (rules === undefined) return undefined;
    const own = { ...request, path };
    const target = { path, strippedPrefix: "" };
    return new RoutedCall(
      () => new RequestRouting(this.#router, upstream, rules, own, target, this.clock.nowMs()),
      this,
      own,
    );
  }

  hashOf({ isHashing, settings }: UpstreamService, request: CallRequest | undefined): number {
    const { hashOn = "ip" } = settings;
    if (!isHashing || hashOn === "ip" || request === undefined) return this.#clientKey;
    return hashOfKey(affinityKeyInRequest(request, hashOn), this.random);
  }

  callEnded({ request, ...ended }: EndedCall, route: CallRoute | undefined): void {
    const called = this.#entry.upstream;
    const decision = route?.decision;
    const chosen =
      this.#failover?.targetOf(request) ??
      (decision && this.#router.serviceOf(decision.backend.service, called));
    const operation =
      (decision && operationOfRule(decision)) ??
      operationOf("grpc", "", decision?.path ?? request.path);
    countRequest({ ...ended, called, chosen, decision, operation });
  }

  endpointOf(load: EndpointLoad): BalancedEndpoint | undefined {
    return this.#byLoad.get(load);
  }

  whyEmpty(): string {
    return this.#entry.upstream.whyEmpty();
  }

  nowMs(): number {
    return this.clock.nowMs();
  }

  close(): void {
    this.#entries.stop();
    this.#cancelTimer();
    this.#listeners.clear();
    for (const endpoint of this.#byLoad.values()) endpoint.stopTimeout();
  }

  #loadsOf(endpoints: readonly ChannelEndpoint[]): EndpointLoad[] {
    const wanted = new Set(endpoints);
    const loads: EndpointLoad[] = [];
    for (const [load, endpoint] of this.#byLoad) if (wanted.has(endpoint)) loads.push(load);
    return loads;
  }

  #overdue(): void {
    this.#isOverdue = true;
    this.#tell();
  }

  #changed(): void {
    this.#cancelTimer();
    this.#refresh();
    this.#tell();
  }

  /** Rebuilds the endpoint list. Reuses the objects of unchanged addresses, because connections are tied to them. */
  #refresh(): void {
    const former = this.#byLoad;
    this.#byLoad = new Map();
    for (const { upstream } of this.#entries.entries()) {
      if (upstream.spansRegions) this.#failover ??= new ChannelFailover(this.#entry.upstream, this);
      if (upstream.imported?.isAllowed === false && upstream !== this.#entry.upstream) continue;
      for (const load of upstream.loads) this.#list(upstream, load, former.get(load));
    }
    for (const [load, endpoint] of former) {
      if (this.#byLoad.get(load) !== endpoint) endpoint.leave();
    }
  }

  #list(upstream: UpstreamService, load: EndpointLoad, known: BalancedEndpoint | undefined): void {
    const target = upstream.targetOf(load.endpoint, "grpc");
    if (target === undefined) return;
    const stays = known?.isOutdated === false && isSameConnectionTarget(known, target);
    const endpoint = stays
      ? known
      : new BalancedEndpoint(load, target, upstream, this.clock, this.#ejections);
    endpoint.isDown = endpoint.spansRegions && known?.isDown === true;
    this.#byLoad.set(load, endpoint);
  }

  #tell(): void {
    for (const listener of [...this.#listeners]) listener();
  }
}
