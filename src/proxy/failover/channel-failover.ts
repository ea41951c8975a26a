import { isBehindAgent } from "../../shared/core/agent-labels.ts";
import { mix32 } from "../../shared/core/hash.ts";
import type { CallRequest } from "../upstream/channel-balancing.ts";
import type { BalancedEndpoint } from "../upstream/channel-endpoint.ts";
import type { RoutedCall, RoutedCallContext } from "../upstream/routed-call.ts";
import type { UpstreamService } from "../upstream/upstream-service.ts";
import type { FailoverQuery } from "./service-failover.ts";

/** Applies `ServiceFailover` to the calls of a gRPC channel, which has its own connections and retries. */
export class ChannelFailover {
  readonly #called: UpstreamService;
  readonly #channel: RoutedCallContext;
  /** The calls whose next attempt must not risk another refusal by a local instance. */
  readonly #overdue = new WeakSet<CallRequest>();
  #refusedAtMs = Number.POSITIVE_INFINITY;
  readonly #targets = new WeakMap<CallRequest, UpstreamService>();

  constructor(called: UpstreamService, channel: RoutedCallContext) {
    this.#called = called;
    this.#channel = channel;
  }

  /** See `ChannelService.pickForeign`. */
  pick(
    unready: readonly BalancedEndpoint[],
    request: CallRequest,
    route: RoutedCall | undefined,
  ): BalancedEndpoint | "wait" | undefined {
    if (route?.isWaiting || route?.decision.redirect) return undefined;
    const channel = this.#channel;
    const nowMs = channel.clock.nowMs();
    const unreached = unready.filter(({ isDown }) => isDown).map(({ load }) => load);
    const local = route?.serviceWithout(unreached, nowMs) ?? this.#called;
    const query: FailoverQuery<UpstreamService> = {
      traffic: "grpc",
      unreached,
      isOverdue: this.#overdue.has(request),
      draw: local.isHashing ? mix32(channel.hashOf(local, request)) / 2 ** 32 : channel.random(),
      targetOf: (service, { endpoint }) => service.targetOf(endpoint, "grpc"),
    };
    const foreign = local.failover?.choose(query, route?.decision, nowMs);
    if (route !== undefined) route.foreign = foreign;
    this.#targets.delete(request);
    if (foreign === undefined) return local.failover?.isAwaitingTarget ? "wait" : undefined;
    const { service, subset } = foreign;
    this.#targets.set(request, service);
    const choice = service.choiceOf(subset);
    const key = channel.hashOf(service, request);
    const tried = unready.filter(({ upstream }) => upstream === service).map(({ load }) => load);
    const load = service.pick(nowMs, channel.random, key, tried, choice);
    return load && (channel.endpointOf(load) ?? channel.pickWithPort(choice, key, tried));
  }

  /** An agent refuses streams while its application is down, and an imported instance refuses them while it drains. */
  streamRefused(endpoint: BalancedEndpoint, request: CallRequest): void {
    const { upstream, load } = endpoint;
    if (!upstream.imported && !(upstream.failover && isBehindAgent(load.endpoint))) return;
    endpoint.eject("it refused the stream");
    if (upstream.imported) return;
    // A refused call has only a few attempts. The call stays local only if the other instances have outlasted this one.
    // That requires a response since the previous refusal, because an instance without calls may have failed unnoticed.
    const hasProvenOthers =
      load.isUnproven &&
      upstream.usable.every((other) => !other.isUnproven) &&
      upstream.usable.some((other) => other.respondedAtMs > this.#refusedAtMs);
    this.#refusedAtMs = this.#channel.clock.nowMs();
    if (!hasProvenOthers) this.#overdue.add(request);
  }

  /** Returns the import that received the call's last attempt, if the call failed over. */
  targetOf(request: CallRequest): UpstreamService | undefined {
    return this.#targets.get(request);
  }
}
