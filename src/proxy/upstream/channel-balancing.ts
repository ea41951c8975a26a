import type { LoadReport } from "../../balancing/core/load-report.ts";
import type { RoutingDecision } from "../../routing/core/decide.ts";
import type { RouteRequest } from "../../routing/core/request-match.ts";
import type { AttemptOutcome } from "../../shared/core/attempt-outcome.ts";
import type { Address } from "../../shared/core/instance.ts";
import type { EndpointTls } from "../../shared/core/mesh-tls.ts";
import type { ServiceKey } from "../../shared/core/names.ts";
import type { RequestResult } from "../../shared/core/request-outcome.ts";

/**
 * Balancing for clients that keep a connection to each endpoint: the mesh lists the endpoints and picks
 * one for each call; the client reports when a call begins and ends.
 */

/** One process of an endpoint, at one address. The object stays the same until the process is removed. */
export interface ChannelEndpoint {
  /** The instance id, for display. */
  readonly id: string;
  readonly address: Address;
  /** 0 for a unix socket. */
  readonly port: number;
  /** Defaults to the channel's credentials. */
  readonly tls?: EndpointTls | undefined;
  /** Whether to keep a connection open, because the endpoint may be picked now or when other endpoints fail. */
  readonly isWanted: boolean;
  /** Whether the endpoint is draining or removed. A call that picked it but has not started should pick again. */
  readonly isLeaving: boolean;
  /** Whether the service is imported or may fail over. The client must then report its connection's state. */
  readonly spansRegions: boolean;
  /** Whether the reported connection has failed or is overdue, so that no call should wait for it. */
  readonly isDown: boolean;

  /** Reports the current state of the client's connection. Repeated reports are allowed. */
  connectionIs(state: "ready" | "connecting" | "failed"): void;

  /** Counts a call in flight. @returns the current time, to be passed to exactly one `end`. */
  begin(): number;

  /**
   * Registers a running call. `breakOff` must abort the call when the endpoint's long-lived connections are closed.
   * @returns a function to call when the call has ended.
   */
  track(breakOff: (why: string) => void): () => void;

  /**
   * Recounts the call that just ended as a failure instead of a client error, because the rejection came from the
   * endpoint's agent and not from the application.
   */
  refusedByMesh(): void;

  /**
   * Records details of a failed call, which may merely indicate overload. Call it just before `end`.
   * @param status the HTTP equivalent of the call's status code
   * @param refusedBy the cause, if the endpoint's agent rejected the call
   */
  failed?(status: number, refusedBy: string | undefined): void;

  /** Records the load report from a response. Call it before `end`. */
  reported(report: LoadReport): void;

  /**
   * @param beganAtMs the result of `begin`.
   * @param respondedAtMs when the first part of the response arrived, by the service's `nowMs`;
   *   `undefined` when none did. Streams may last for hours, so only their first response measures the
   *   endpoint's speed.
   */
  end(outcome: AttemptOutcome, beganAtMs: number, respondedAtMs: number | undefined): void;
}

export interface CallRequest extends Pick<RouteRequest, "header"> {
  readonly path: string;
}

/** The routing decision and state for one call, shared by all of its attempts. */
export interface CallRoute {
  readonly decision: RoutingDecision;
  /** Whether the call is routed to another service whose endpoints are not yet known. */
  readonly isWaiting: boolean;
  /** Whether a call that finds no endpoint waits, because the last instance is being replaced. */
  readonly isHolding: boolean;

  /** Like `ChannelService.pick`. @param mayLeave allows another backend if all endpoints of this one are unreachable */
  pick(unreachable: readonly ChannelEndpoint[], mayLeave: boolean): ChannelEndpoint | undefined;
  whyEmpty(): string;

  drawFault(): { readonly delayMs: number; readonly status: number } | undefined;
  injected(outcome: AttemptOutcome, delayMs: number): void;

  /** For a routed call, use `reported` and `end` instead of the endpoint's methods of the same names. */
  reported(endpoint: ChannelEndpoint, report: LoadReport): void;
  end(
    endpoint: ChannelEndpoint,
    outcome: AttemptOutcome,
    beganAtMs: number,
    respondedAtMs?: number,
  ): void;
}

/** Whether a service's endpoints are known. `waiting`: not yet. `overdue`: still unknown after the callers' timeout. */
export type ChannelServiceState = "waiting" | "overdue" | "known";

export interface EndedCall {
  readonly request: CallRequest;
  /** The endpoint of the last attempt; `""` if there was no attempt. */
  readonly endpointId: string;
  readonly result: RequestResult;
  readonly latencyMs: number;
}

export interface ChannelService {
  readonly key: ServiceKey;
  readonly state: ChannelServiceState;
  /** Whether a call that finds no endpoint waits, because the last instance is being replaced. */
  readonly isHolding: boolean;

  /** Returns all registered endpoints in any state, including those of services that the routing rules refer to. */
  endpoints(): Iterable<ChannelEndpoint>;

  /** Calls `listener` synchronously when `state` or the endpoints changed. @returns a function that unsubscribes. */
  subscribe(listener: () => void): () => void;

  /**
   * Picks the endpoint of a call.
   *
   * @param unreachable endpoints that are picked only when no other is usable.
   * @param request for a policy that hashes a header or the path.
   * @returns `undefined` when no endpoint can take the call; see `whyEmpty`.
   */
  pick(unreachable: readonly ChannelEndpoint[], request?: CallRequest): ChannelEndpoint | undefined;

  /**
   * Picks an endpoint in another region if the call has to fail over. Call it before `pick`.
   * @returns `undefined` if the call stays local, and `wait` until the listeners are next called
   */
  pickForeign(
    unready: readonly ChannelEndpoint[],
    request: CallRequest,
    route: CallRoute | undefined,
  ): ChannelEndpoint | "wait" | undefined;

  /** Reports that an endpoint has refused a call's stream without processing it. */
  streamRefused(endpoint: ChannelEndpoint, request: CallRequest): void;

  /** @returns `undefined` if the service has no routing rules; use `pick` in that case */
  route(request: RouteRequest, path: string): CallRoute | undefined;

  /** Records a call's result. Call it after the last attempt. */
  callEnded(call: EndedCall, route: CallRoute | undefined): void;

  whyEmpty(): string;

  /** Returns the monotonic time. */
  nowMs(): number;

  /** Unsubscribes. Calls in flight still report their end to their endpoint. */
  close(): void;
}

export interface ChannelServices {
  /**
   * Subscribes to a service.
   *
   * @param namespace defaults to the mesh's own.
   * @returns `undefined` for an invalid name, or when the mesh has reached its limit of services.
   */
  open(namespace: string | undefined, service: string): ChannelService | undefined;
}
