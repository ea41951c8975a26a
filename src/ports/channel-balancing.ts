import type { LoadReport } from "../core/balancing/load-report.ts";
import type { AttemptOutcome } from "../core/model/attempt-outcome.ts";
import type { Address } from "../core/model/instance.ts";
import type { EndpointTls } from "../core/model/mesh-tls.ts";
import type { ServiceKey } from "../core/model/names.ts";
import type { RequestResult } from "../core/model/request-outcome.ts";
import type { Decision } from "../core/routing/decide.ts";
import type { RouteRequest } from "../core/routing/request-match.ts";

/**
 * Balancing for clients that keep a connection to each endpoint: the mesh lists the endpoints and picks
 * one for each call; the client reports when a call begins and ends.
 */

/** One process of an endpoint, at one address. The object stays the same until the process is removed. */
export interface ChannelEndpoint {
  /** The instance's id, for people. */
  readonly id: string;
  readonly address: Address;
  /** 0 for a unix socket. */
  readonly port: number;
  /** Default: as the credentials of the channel say. */
  readonly tls?: EndpointTls | undefined;
  /** Whether to keep a connection: it may be picked now, or when others fail. */
  readonly isWanted: boolean;
  /** It is draining or removed: a call that picked it but has not begun should pick again. */
  readonly isLeaving: boolean;

  /** Counts a call in flight. @returns the current time, to be passed to exactly one `end`. */
  begin(): number;

  /**
   * Registers a running call, which `breakOff` must end when the endpoint's long connections are cut.
   * @returns a function to call when the call has ended.
   */
  track(breakOff: (why: string) => void): () => void;

  /** The call that just ended as `refused` was refused by the agent beside it. */
  refusedByMesh(): void;

  /**
   * Describes a failed call, which may only show that the endpoint is overloaded. Call it just before `end`.
   * @param status the HTTP equivalent of its code
   * @param refusedBy the cause, if the agent beside the endpoint refused the call
   */
  failed?(status: number, refusedBy: string | undefined): void;

  /** It told its load with a response. Call it before `end`. */
  reported(report: LoadReport): void;

  /**
   * @param beganAtMs the result of `begin`.
   * @param respondedAtMs when the first part of the response arrived, by the service's `nowMs`;
   *   `undefined` when none did. Streams may last for hours, so only their first response measures the
   *   endpoint's speed.
   */
  end(outcome: AttemptOutcome, beganAtMs: number, respondedAtMs: number | undefined): void;
}

/** The parts of a call that a hashing policy may use. */
export interface CallRequest extends Pick<RouteRequest, "header"> {
  readonly path: string;
}

/** What a service's rules say of one call, with all of its attempts. */
export interface CallRoute {
  readonly decision: Decision;
  /** The call is for another service, whose endpoints are not known yet. */
  readonly isWaiting: boolean;

  /** As `ChannelService.pick`. @param mayLeave a backend whose endpoints are all unreachable counts as empty */
  pick(unreachable: readonly ChannelEndpoint[], mayLeave: boolean): ChannelEndpoint | undefined;
  whyEmpty(): string;

  /** The fault of one attempt: see `drawFault`. */
  drawFault(): { readonly delayMs: number; readonly status: number } | undefined;
  /** Counts an attempt that a fault ended. */
  injected(outcome: AttemptOutcome, delayMs: number): void;

  /** In place of the endpoint's own methods. */
  reported(endpoint: ChannelEndpoint, report: LoadReport): void;
  end(
    endpoint: ChannelEndpoint,
    outcome: AttemptOutcome,
    beganAtMs: number,
    respondedAtMs?: number,
  ): void;
}

/**
 * Whether the endpoints are known. `waiting`: not yet. `overdue`: not within the time that callers should
 * wait.
 */
export type ChannelServiceState = "waiting" | "overdue" | "known";

export interface EndedCall {
  readonly path: string;
  /** Of its last attempt; `""` without one. */
  readonly endpointId: string;
  readonly result: RequestResult;
  readonly latencyMs: number;
}

/** One channel's subscription to a service. */
export interface ChannelService {
  readonly key: ServiceKey;
  readonly state: ChannelServiceState;

  /** All registered endpoints, whatever their state; also those of the services that its rules name. */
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

  /** @returns `undefined` for a service without rules, whose calls `pick` takes */
  route(request: RouteRequest, path: string): CallRoute | undefined;

  /** Counts a call after its last attempt. */
  callEnded(call: EndedCall, route: CallRoute | undefined): void;

  /** Why no endpoint can take a call, and what to do; for people. */
  whyEmpty(): string;

  /** The monotonic time used to measure calls. */
  nowMs(): number;

  /** Unsubscribes. Calls in flight still report their end to their endpoint. */
  close(): void;
}

/** The services of one mesh. */
export interface ChannelServices {
  /**
   * Subscribes to a service.
   *
   * @param namespace defaults to the mesh's own.
   * @returns `undefined` for an invalid name, or when the mesh has reached its limit of services.
   */
  open(namespace: string | undefined, service: string): ChannelService | undefined;
}
