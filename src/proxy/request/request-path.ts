import type { HashKeySource } from "../../balancing/core/balancing.ts";
import {
  matchHost,
  matchRoute,
  matchUndeclaredHost,
  matchViaConnection,
  type RouteTable,
  type ServiceMatch,
} from "../../routing/core/match.ts";
import type { CallDestination } from "../../routing/core/port-choice.ts";
import { preflightMethod } from "../../routing/core/rule-choice.ts";
import type { NamedService } from "../../routing/core/upstream.ts";
import type { Protocol } from "../../shared/core/instance.ts";
import { splitServiceKey } from "../../shared/core/names.ts";
import { SEVERAL_NAMESPACES } from "../../shared/core/own-namespace.ts";
import type { Random } from "../../shared/core/random.ts";
import { DropCounter, PROXY_DROPS } from "../../shared/log/drop-counter.ts";
import type { Log } from "../../shared/log/log.ts";
import type { Clock } from "../../shared/timing/clock.ts";
import type { DirectResponse, Exchange, ExchangeHandler, RejectedRequest } from "../exchange.ts";
import type { FilterRuntime } from "../filters/filter.ts";
import { FilterChain } from "../filters/filter-chain.ts";
import type { ReachabilityMonitor } from "../health/reachability.ts";
import type { RequestOriginResolver } from "../limits/service-limits.ts";
import type { AccessLog } from "../telemetry/access-log.ts";
import { InvalidResponseLog } from "../telemetry/invalid-responses.ts";
import type { Tracer } from "../telemetry/request-trace.ts";
import { portForNewConnection } from "../upstream/destination.ts";
import { EndpointPauses } from "../upstream/endpoint-pauses.ts";
import type { UpstreamService } from "../upstream/upstream-service.ts";
import { AffinityKeys } from "./affinity-key.ts";
import { clientAddressOf, TrustedProxies } from "./client-address.ts";
import { LongBodies } from "./long-bodies.ts";
import type { HostVerdict, MeshHostDetector } from "./mesh-host-detector.ts";
import type { OutsideHosts } from "./outside-hosts.ts";
import { ProxiedRequest, type ProxiedRequestContext } from "./proxied-request.ts";
import {
  ambiguousNameResponse,
  OVERLOADED_MESSAGE,
  tooManyInFlightMessage,
  undecidedHostMessage,
  unknownServiceMessage,
  unroutedResponse,
} from "./refusals.ts";
import { RequestRouter, type RoutedServices } from "./router.ts";
import { RuleApplier, type RuleApplierContext } from "./rule-applier.ts";
import type { SessionAffinity } from "./sessions.ts";

export interface ServiceLookup extends RoutedServices {
  /** Waits for a service's endpoints, subscribing if needed. Resolves with `undefined` on timeout. */
  waitFor(
    namespace: string,
    service: string,
    timeoutMs: number,
  ): Promise<UpstreamService | undefined>;
}

/** Bounds the memory of each process when endpoints hang or requests wait: 10,000 requests with 64 KiB of body are 640 MB. */
export const DEFAULT_MAX_IN_FLIGHT = 10_000;

/** How long a service's first request waits for its endpoints: two round trips and a reconnect. */
export const SERVICE_WAIT_MS = 2_000;

type FilterOptions = Pick<FilterRuntime, "deps" | "log" | "newId">;

/** How long a call to a cluster name is dialled anew after each unanswered SYN. A slow path then gets a patient attempt. */
const REDIAL_MS = 15_000;

export interface OutboundHandlerOptions {
  readonly clock: Clock;
  readonly random: Random;
  readonly table: ServiceLookup;
  readonly routes: RouteTable;
  readonly accessLog: AccessLog;
  readonly ejections: ReachabilityMonitor;
  /** Returns the service name under which this process makes calls, for rules that match by caller. Default: none. */
  readonly caller?: () => string;
  /** Limit for the whole agent, including requests that wait. Default: 10,000. */
  readonly maxInFlight?: number;
  /** The proxies whose X-Forwarded-For header is trusted. Default: none. */
  readonly trustedProxies?: TrustedProxies;
  /** Default: policies balance without sessions. */
  readonly sessions?: SessionAffinity | undefined;
  /** Logs the causes of invalid responses and of dropped data. Default: no logging. */
  readonly log?: Log | undefined;
  /** Default: no tracing. */
  readonly tracing?: Tracer | undefined;
  /** The Route whose name the spans of a gateway carry if the gateway has no identity. Default: none. */
  readonly gatewayRoute?: string | undefined;
  /** Forwards requests of local programs to hosts outside the mesh. Default: such requests are rejected. */
  readonly outside?: OutsideHosts | undefined;
  /** Detects host names that are mesh services although no setting declares them. Default: no detection. */
  readonly undeclared?: MeshHostDetector | undefined;
  /** Default: no filters are applied, and rules that require one fail. */
  readonly filters?: FilterOptions | undefined;
}

/** Local programs can reach the network themselves, so forwarding their requests gives them no new access. */
const THIS_MACHINE = new TrustedProxies(["127.0.0.0/8", "::1/128"]);

/**
 * The entry point for outbound requests: finds the route and service, and enforces the in-flight limit.
 * `ProxiedRequest` then picks an endpoint, sends, records the outcome and retries.
 */
export class OutboundRequestHandler
  implements ExchangeHandler, ProxiedRequestContext, RuleApplierContext
{
  readonly clock: Clock;
  readonly random: Random;
  readonly accessLog: AccessLog;
  readonly ejections: ReachabilityMonitor;
  trustedProxies: TrustedProxies;
  readonly sessions: SessionAffinity | undefined;
  readonly tracing: Tracer | undefined;
  readonly gatewayRoute: string;
  readonly drops: DropCounter;
  readonly invalidResponses: InvalidResponseLog;
  readonly longBodies = new LongBodies();
  readonly caller: () => string;
  readonly origins: RequestOriginResolver;
  /** `undefined` if this handler applies no filters. */
  readonly filters: FilterChain | undefined;
  readonly pauses = new EndpointPauses();
  readonly keys = new AffinityKeys(this);
  readonly #table: ServiceLookup;
  readonly #ruled: RuleApplier;
  #routes: RouteTable;
  readonly #maxInFlight: number;
  readonly #outside: OutsideHosts | undefined;
  readonly #undeclared: MeshHostDetector | undefined;
  #inFlight = 0;
  /** Requests in flight whose service is not known yet. */
  #waiting = 0;

  constructor(options: OutboundHandlerOptions) {
    this.clock = options.clock;
    this.random = options.random;
    this.drops = new DropCounter(options.log, options.clock, PROXY_DROPS);
    this.invalidResponses = new InvalidResponseLog(options.log);
    this.accessLog = options.accessLog;
    this.ejections = options.ejections;
    this.trustedProxies = options.trustedProxies ?? new TrustedProxies([]);
    this.sessions = options.sessions;
    this.tracing = options.tracing;
    this.gatewayRoute = options.gatewayRoute ?? "";
    this.#table = options.table;
    const { table, random, caller = () => "" } = options;
    this.caller = caller;
    const stickyKey = (exchange: Exchange, field: string): string =>
      this.keys.keyOf(exchange, field as HashKeySource);
    const filters = options.filters && this.createFilterChain(options.filters);
    this.filters = filters;
    // Requests made by filters bypass filters, so that a filter cannot wait for itself.
    const appliesFilters = filters && (({ isOwn }: Exchange) => isOwn !== true);
    const takesCookies = ({ traffic, isOwn }: Exchange): boolean => traffic === "http" && !isOwn;
    const router = new RequestRouter({
      table,
      random,
      caller,
      stickyKey,
      appliesFilters,
      takesCookies,
    });
    this.#ruled = new RuleApplier(this, router, filters);
    const addressOf = (exchange: Exchange): string =>
      clientAddressOf(exchange, this.trustedProxies);
    this.origins = { place: "callers", callerOf: caller, addressOf };
    this.#routes = options.routes;
    this.#outside = options.outside;
    this.#undeclared = options.undeclared;
    this.#maxInFlight = options.maxInFlight ?? DEFAULT_MAX_IN_FLIGHT;
  }

  get inFlight(): number {
    return this.#inFlight;
  }

  hashOf(exchange: Exchange, { settings }: UpstreamService): number {
    return this.keys.hashOf(exchange, settings.hashOn);
  }

  reconfigure(routes: RouteTable, trustedProxies: TrustedProxies): void {
    this.#routes = routes;
    this.trustedProxies = trustedProxies;
  }

  handle(exchange: Exchange, via?: string): void {
    this.#inFlight += 1;
    const { traffic, host, path, isForAnyHost } = exchange;
    const routes = this.#routes;
    // A tunnel whose service has left the mesh closes with this response. Closing it while idle would race with a request.
    if (via !== undefined && this.hasLeft(via) && THIS_MACHINE.trusts(exchange.clientAddress))
      this.#leave(exchange, via, false);
    else if (via !== undefined)
      this.#route(exchange, matchViaConnection(routes, via, host, path, this.#undeclared), true);
    else if (isForAnyHost === true && this.#mayLeave(exchange)) this.#decide(exchange, host);
    else if (traffic === "tcp") this.#route(exchange, matchHost(routes, host));
    else this.#route(exchange, matchRoute(routes, host, path));
  }

  /** Returns the handler for one connection to the mesh name `host`. @param limits is called for each request */
  forConnection(host: string, limits: () => CallDestination): ExchangeHandler {
    return {
      handle: (exchange) => {
        this.#inFlight += 1;
        const route = matchHost(
          this.#routes,
          host,
          exchange.traffic === "tcp" ? "" : exchange.path,
        );
        const destination = { ...route?.destination, ...limits() };
        this.#route(exchange, route && { ...route, destination }, true);
      },
      rejected: (request) => this.rejected(request),
      protocolOf: (_, fallback) => this.protocolOf(host, fallback),
    };
  }

  rejected(request: RejectedRequest): void {
    this.accessLog.rejected(request, false);
  }

  #route(exchange: Exchange, route: ServiceMatch | undefined, isAtLocalPort = false): void {
    const nowMs = this.clock.nowMs();
    const isAmbiguous = route?.namespace === SEVERAL_NAMESPACES;
    const request = new ProxiedRequest(this, exchange, isAmbiguous ? undefined : route, nowMs);
    if (isAmbiguous) request.fail(...ambiguousNameResponse(route));
    else if (route !== undefined) this.#enter(request, exchange, route, nowMs);
    else request.fail(...unroutedResponse(this.#routes, exchange, isAtLocalPort));
  }

  /** Handles an unconfigured host: routes by name if the host is a service, or else treats it as an outside host. */
  #decide(exchange: Exchange, host: string, sinceMs?: number): void {
    const isService = this.#undeclared?.isService(host) ?? false;
    if (typeof isService !== "object") this.#leave(exchange, host, isService, sinceMs);
    else void isService.then((isSo) => this.#leave(exchange, host, isSo, sinceMs));
  }

  /** @param sinceMs when the first attempt of the call began. Default: now. */
  #leave(exchange: Exchange, host: string, isService: HostVerdict, sinceMs?: number): void {
    if (isService === "unknown") {
      const request = new ProxiedRequest(this, exchange, undefined, this.clock.nowMs());
      request.fail(503, "NR", undecidedHostMessage(host));
      return;
    }
    const { path } = exchange;
    // Without an agent, a pod's server would get the Host header that the client has set.
    if (this.#undeclared?.isInPod) exchange.keepHostHeader?.();
    const isEarly = sinceMs === undefined || this.clock.nowMs() - sinceMs < REDIAL_MS;
    const mayJoin = !isService && isEarly && this.#undeclared?.mayJoin(host) === true;
    const outside = isService ? undefined : this.#outside?.admit(host, mayJoin);
    if (outside === undefined) {
      this.#route(exchange, matchUndeclaredHost(this.#routes, host, path, this.#undeclared));
      return;
    }
    const nowMs = this.clock.nowMs();
    const request = new ProxiedRequest(this, exchange, undefined, nowMs);
    // Kubernetes drops packets until a Service has a pod. If that pod has an agent, the call must go through the mesh.
    if (mayJoin)
      request.handsOver = () => {
        if (exchange.hasLeft === true || exchange.seemsAbandoned === true) return false;
        this.#decide(exchange, host, sinceMs ?? nowMs);
        return true;
      };
    if (typeof outside === "string")
      request.fail(403, "AD", outside, { outcome: "refused", cause: "access" });
    else if (exchange.isShed) request.fail(503, "UO", OVERLOADED_MESSAGE);
    else if (this.#hasRoom(outside.stats.inFlight)) request.start(outside, nowMs);
    else request.fail(503, "UO", `Too many requests to ${host} are in flight: retry later.`);
  }

  /** Returns a public port's Route rules, which also apply to responses that a gateway sends before routing. */
  rulesOf({ namespace, service }: NamedService): UpstreamService["rules"] {
    return this.#table.lookup(namespace, service)?.rules;
  }

  /**
   * Handles a request on a gateway's public port, where only the Route's rules forward requests.
   * @param route the matched route, or a response to send instead
   */
  handleAtEdge(exchange: Exchange, route: ServiceMatch | DirectResponse): void {
    const nowMs = this.clock.nowMs();
    this.#inFlight += 1;
    const request = new ProxiedRequest(
      this,
      exchange,
      "status" in route ? undefined : route,
      nowMs,
    );
    request.isPublic = true;
    if ("status" in route) request.respond(route);
    else this.#enter(request, exchange, route, nowMs);
  }

  #enter(request: ProxiedRequest, exchange: Exchange, route: ServiceMatch, nowMs: number): void {
    // The first request to an unknown service subscribes to it, so later requests do not wait.
    const service = this.#table.lookup(route.namespace, route.service);

    // The in-flight limit is checked before waiting, because waiting requests also use memory.
    const ownInFlight = service === undefined ? this.#waiting : service.openCount;
    if (exchange.isShed || !this.#hasRoom(ownInFlight, service)) {
      request.called = service;
      exchange.ownHeaders = service?.rules?.ownHeaders;
      request.fail(
        503,
        "UO",
        exchange.isShed
          ? OVERLOADED_MESSAGE
          : tooManyInFlightMessage(route, ownInFlight, this.#maxInFlight),
      );
      return;
    }

    if (service !== undefined) this.#admit(request, exchange, route, service, nowMs);
    else {
      this.wait(request, route, (found) =>
        this.#admit(request, exchange, route, found, this.clock.nowMs()),
      );
    }
  }

  #admit(
    request: ProxiedRequest,
    exchange: Exchange,
    route: ServiceMatch,
    called: UpstreamService,
    nowMs: number,
  ): void {
    request.called = called;
    const isPreflight = called.rules?.hasFilters === true && preflightMethod(exchange) !== "";
    const refusal = isPreflight
      ? undefined
      : called.limits?.refusal(exchange, route.path, this.origins, nowMs);
    if (refusal === undefined && called.rules === undefined && !request.isPublic)
      request.start(called, nowMs);
    else this.#ruled.start({ request, exchange, route, called, refusal, isPreflight }, nowMs);
  }

  /** Creates filters whose own requests go through this handler. */
  createFilterChain({ deps, ...rest }: FilterOptions): FilterChain {
    const call: FilterRuntime["call"] = (to, own) =>
      new Promise((resolve) => {
        const exchange = deps.exchangeFor(own, resolve);
        if (exchange === undefined) return;
        this.#inFlight += 1;
        this.#route(exchange, { ...to, path: own.path, strippedPrefix: "" });
      });
    return new FilterChain({ ...rest, deps, clock: this.clock, call });
  }

  async protocolOf(host: string, fallback: Protocol = "http1"): Promise<Protocol | undefined> {
    const route =
      matchHost(this.#routes, host) ??
      ((await this.#undeclared?.isService(host)) === true
        ? matchUndeclaredHost(this.#routes, host, "", this.#undeclared)
        : undefined);
    if (route === undefined) return undefined;
    const { namespace, service } = route;
    const found =
      this.#table.lookup(namespace, service) ??
      (await this.#table.waitFor(namespace, service, SERVICE_WAIT_MS));
    // Unknown services default to HTTP, because clients display HTTP errors, but rarely the reason for a failed tunnel.
    return (found && portForNewConnection(found, route.destination)?.protocol) ?? fallback;
  }

  hasLeft(host: string): boolean {
    return this.#undeclared?.hasLeft(host) === true && matchHost(this.#routes, host) === undefined;
  }

  /**
   * Whether a forward-proxy request may leave the mesh. Checked before path prefix routes, which do not apply to such
   * requests.
   */
  #mayLeave({ host, clientAddress }: Exchange): boolean {
    if (this.#outside === undefined || matchHost(this.#routes, host) !== undefined) return false;
    return THIS_MACHINE.trusts(clientAddress);
  }

  ended(): void {
    this.#inFlight -= 1;
  }

  /**
   * A service may have as many requests in flight as the agent has free slots. One service therefore uses half of the
   * slots, a second uses a quarter, and other services always have room. `StalledRequests` extends a hanging service's share.
   * Source: Choudhury and Hahne, Dynamic queue length thresholds for shared-memory packet switches, 1998.
   */
  #hasRoom(ownInFlight: number, service?: UpstreamService): boolean {
    const excess = ownInFlight - (this.#maxInFlight - this.#inFlight);
    return (
      excess <= 0 || excess <= (service?.stalled.exemptCount(service, this.clock.nowMs()) ?? 0)
    );
  }

  whyFull(service: UpstreamService): string | undefined {
    const { key, openCount } = service;
    if (this.#hasRoom(openCount, service)) return undefined;
    return tooManyInFlightMessage(splitServiceKey(key), openCount, this.#maxInFlight);
  }

  wait(
    request: ProxiedRequest,
    route: NamedService,
    start: (service: UpstreamService) => void,
  ): void {
    this.#waiting += 1;
    const found = this.#table.waitFor(route.namespace, route.service, SERVICE_WAIT_MS);
    found
      .finally(() => {
        this.#waiting -= 1;
      })
      .then(
        (service) => {
          if (service === undefined)
            request.fail(503, "NR", unknownServiceMessage(route, SERVICE_WAIT_MS));
          else start(service);
        },
        (error: unknown) => request.fail(503, "UH", `The service cannot be looked up: ${error}.`),
      );
  }
}
