import type { LoadReport, ServedReport } from "../core/balancing/load-report.ts";
import type { Address, Protocol } from "../core/model/instance.ts";
import type { EndpointTls } from "../core/model/mesh-tls.ts";
import type { AttemptEnd } from "../core/resilience/outcome.ts";
import type { ErrorPage } from "../core/routing/error-pages.ts";
import type { HeaderList, MessageChanges } from "../core/routing/message-changes.ts";
import type { Traffic } from "../core/routing/port-choice.ts";
import type { MeteredConnection } from "../core/telemetry/connection-meter.ts";

/**
 * The interface between listeners, which speak to clients, and the request path, which chooses endpoints.
 * Uses callbacks on long-lived objects instead of promises, because every request passes through it.
 */

/** The endpoint of one attempt. */
export interface AttemptTarget {
  readonly address: Address;
  readonly port: number;
  /** The protocol that the endpoint accepts on this port. */
  readonly protocol: Protocol;
  /** Key of the connection pool: identifies one process of one endpoint. */
  readonly key: string;
  /** Default: plaintext. */
  readonly tls?: EndpointTls | undefined;
  /** The local IP address of the connection. Default: the system chooses. */
  readonly sourceAddress?: string | undefined;
}

/** A client of an inbound port with mutual TLS. */
export interface Caller {
  /** Its verified SPIFFE ID; `""` without a valid certificate. */
  readonly id: string;
  /** The reason to reject the caller regardless of access rules; `undefined` if the caller is trusted. */
  readonly distrust: string | undefined;
  /** Called when one of the caller's requests is rejected. */
  refused?(): void;
}

/** A service's limits for one attempt. */
export interface AttemptLimits {
  readonly connectTimeoutMs: number;
  /** The part of `connectTimeoutMs` allowed for opening a connection. Defaults to the whole timeout. */
  readonly handshakeTimeoutMs?: number;
  /** Maximum pause while a body is transferred. */
  readonly idleTimeoutMs: number;
  readonly maxConnectionsPerEndpoint: number;
  /** The number of processes that share `maxConnectionsPerEndpoint`. Default: 1. */
  readonly poolSharers?: number;
}

/** Receives the outcome of an attempt. */
export interface AttemptListener {
  /** Whether the endpoint should be asked to report its load with the response. */
  readonly wantsReport: boolean;

  /** Sent to the endpoint in place of the client's `traceparent`. Default: that of the client is passed on, if there is one. */
  readonly traceparent?: string | undefined;

  /** The endpoint told its load with the response. Called before `attemptEnded`, mostly once. */
  reported(report: LoadReport): void;

  /**
   * For an agent beside the endpoint, which reports its load in its place: called when the response begins, for clients that
   * ask. The endpoint then gets no such request.
   * @param status of that response, as for `attemptEnded`
   */
  readonly ownReport?: ((status: number) => ServedReport) | undefined;

  /**
   * The first part of the response arrived, in an attempt that may last much longer (a stream): the response
   * time counts until now, not until the end. Called at most once, before `attemptEnded`.
   */
  responseBegan(): void;

  /**
   * The same for a response whose time counts until its end in the statistics. Balancing goes by the first byte, because a
   * download or a WebSocket says nothing about the endpoint's speed. May be called again.
   */
  headReceived?(): void;

  /** The attempt has become a TCP connection or an upgraded connection, which lasts until `attemptEnded`. */
  connectionOpened?(connection: MeteredConnection): void;

  /** The instance has replied on a TCP connection. Called at most once. */
  replied?(): void;

  /** The client has closed its sending side. It has probably given up, but the attempt continues, because it may still read. */
  clientEnded?(): void;

  /** Asked when the attempt finds no free connection in time. With `false`, it ends as `pool-full`. Default: it waits until its timeout. */
  keepsWaiting?(): boolean;

  /**
   * Asked at the head of the final response, before the client gets any of it. If the answer is `true`, the response is dropped
   * for a retry, and the attempt ends as `refused`.
   */
  dropsResponse?(status: number): boolean;

  /** The agent beside the endpoint refused the request; `cause` is the value of its header. Called before `attemptEnded`. */
  refusedBy?(cause: string): void;

  /**
   * Called exactly once for each attempt.
   *
   * @param status of the response; 0 without one.
   * @param detail what went wrong, for people; `""` on success.
   */
  attemptEnded(end: AttemptEnd, status: number, detail: string): void;
}

/** Why a request got no response from a service; appears in access logs and `x-weir-reason`. */
export type ReasonFlag =
  /** No route, or unknown service. */
  | "NR"
  /** No endpoint that can take requests. */
  | "UH"
  /** No connection to an endpoint. */
  | "UF"
  /** An endpoint reset the connection. */
  | "UR"
  /** An endpoint did not answer in time. */
  | "UT"
  /** An endpoint's response is not valid HTTP. */
  | "UP"
  /** A guard cannot judge the request, because its keys or its service are not available. */
  | "UA"
  /** Too many requests in flight. */
  | "UO"
  /** The client disconnected. */
  | "DC"
  /** The client did not send its request in time. */
  | "DT"
  /** Access is denied. */
  | "AD"
  /** A rule injected this fault. */
  | "FI"
  /** A rule redirects the request. */
  | "RD"
  /** A limit of rate or concurrency was reached. */
  | "RL"
  /** The request is invalid. */
  | "BR";

/** `not-sent`: the endpoint received nothing of the request; `broken`: its connection broke off without a response. */
export type SeenFailure = "not-sent" | "broken";

/** The path that is forwarded to an endpoint. */
export interface RoutedPath {
  /** With its query. */
  readonly path: string;
  /** The prefix that a route removed; `""` when it removed none. */
  readonly strippedPrefix: string;
  /** What a rule changes in the request and its response; the same object for the same changes. */
  readonly changes?: MessageChanges | undefined;
}

/** A response that a rule gives in place of an endpoint. */
export interface OwnResponse {
  readonly status: number;
  readonly reason: ReasonFlag;
  readonly message: string;
  readonly headers: HeaderList;
  /** Sent in place of `message`, with no other headers than `headers`. gRPC calls get `message` all the same. */
  readonly body?: Uint8Array;
  /** The rule or limit that refuses the request, as `RequestResult.cause` names it. */
  readonly by?: string;
  /** For a gRPC call. Default: the code that stands for `status`. */
  readonly grpcCode?: number;
}

/** A copy of a request, whose response is dropped. */
export type RequestCopy = Pick<Exchange, "attempt">;

/** One request, gRPC call or connection of a client. Ends with a relayed response or with `reject`, never both. */
export interface Exchange {
  readonly traffic: Traffic;
  readonly method: string;
  /** As the client sent it, port included; `""` when it sent none. */
  readonly host: string;
  /** Origin-form, with its query. */
  readonly path: string;
  /** The peer's IP address; `""` on a unix socket. */
  readonly clientAddress: string;
  /** Default: the client has no identity. */
  readonly caller?: Caller | undefined;
  /** The client uses this agent as `http_proxy`, so the host may be outside the mesh. Defaults to `false`. */
  readonly isForAnyHost?: boolean;
  /** The client's own timeout, Infinity for none. Defaults to the service's timeout. */
  readonly timeoutMs?: number;
  /** Whether a retry can still send the same body. */
  readonly canReplay: boolean;
  /** Whether the client has sent its complete request. Default: it is not known. */
  readonly isUploaded: boolean | undefined;
  /** Body bytes relayed to the client so far. */
  readonly bytesRelayed: number;
  /** As the client sent it, `""` if it sent none. Missing where a request cannot be part of a trace. */
  readonly traceparent?: string;
  /** The header `grpc-status` of a response to a request that is no call, as gRPC-Web sends it with the status 200. */
  readonly webStatus?: number | undefined;
  /** Whether the response declares its length, and so is no stream. Default: `false`. */
  readonly hasLength: boolean;
  /** Since a client of HTTP/1.1 closed its side before the response: it has left, or only has nothing more to send. */
  readonly halfClosedForMs?: number | undefined;
  /** The code that ended a gRPC call. */
  readonly grpcStatus?: number | undefined;
  /** A filter of this process sends it. Default: `false`. */
  readonly isOwn?: boolean;
  /** The process is overloaded, and the handler must reject the request without sending it. */
  isShed?: boolean;
  /** This process has delayed the request by so much of its client's timeout that a missed deadline is not the instance's fault. */
  isDelayed?: boolean;
  /** The client has cancelled the request, or has closed at least its sending side. Default: `false`. */
  readonly seemsAbandoned?: boolean;
  /** Added by `reject` and `respond`, unless the response has headers of these names. */
  ownHeaders?: HeaderList | undefined;
  /** Sent by `reject` and `respond` in place of their message, except to gRPC clients. */
  errorPage?: ErrorPage | undefined;
  /** What a filter has chosen in place of the client's. */
  requestId?: string;

  /** @param name in lower case. @returns the header's value, joined by commas when repeated; `""` when absent. */
  header(name: string): string;

  /**
   * Adds a header, once for each value, to the response of the next attempt; it replaces what was added before. Missing where no client would
   * see it.
   * @param name in lower case.
   */
  addHeader(name: string, values: readonly string[]): void;

  /**
   * Sends the request once and relays the response to the client. When the attempt ends in a way that
   * allows a retry, the client has received nothing yet.
   *
   * @param route the path to send, and the prefix that was removed from it.
   * @param timeoutMs time until the response headers. While the body is uploaded, only pauses are limited.
   */
  attempt(
    target: AttemptTarget,
    limits: AttemptLimits,
    route: RoutedPath,
    timeoutMs: number,
    listener: AttemptListener,
  ): void;

  /**
   * Responds with an error of the mesh itself; `message` says why, and what to do.
   *
   * @param seenAs what another agent must see, which decides about retries as if it had connected to the endpoint itself.
   */
  reject(status: number, reason: ReasonFlag, message: string, seenAs?: SeenFailure): void;

  /**
   * An attempt ends as `body-too-large` when the body exceeds this, and its endpoint never gets the end of the body.
   * @returns `false` if the body is known to be longer already
   */
  limitBody(maxBytes: number): boolean;

  /** Breaks off a request that is no longer allowed; its attempt ends as `client-gone`. Missing where no inbound port takes it. */
  revoke?(message: string): void;
  /** Ends the exchange with a response that the client takes as a service's own. Missing for connections. */
  respond(response: OwnResponse): void;

  /**
   * Calls `use` once the body is complete; never for a body that is too long to keep, or for an upgrade. Call it before the
   * first attempt.
   */
  copy(use: (copy: RequestCopy) => void): void;
}

/** A request that a listener refused before it knew its service. */
export interface RejectedRequest extends Pick<Exchange, "clientAddress" | "caller"> {
  readonly status: number;
  readonly reason: ReasonFlag;
}

/** Handles the requests that a listener accepts. */
export interface ExchangeHandler {
  /** @param via the host for which the request's connection was opened, if it is a tunnel or at the port of an upstream */
  handle(exchange: Exchange, via?: string): void;

  rejected?(request: RejectedRequest): void;

  /**
   * The protocol of a service's instances, for a connection that has not sent any data yet. Waits for a
   * service that is not known yet, as `handle` does.
   *
   * @param host `orders.weir`, with or without a port.
   * @param fallback for a service without instances. Default: HTTP.
   * @returns `undefined` for a host outside the mesh.
   */
  protocolOf(host: string, fallback?: Protocol): Promise<Protocol | undefined>;

  /** Whether a host that meant a service of the mesh no longer does, so that its tunnels must end. */
  hasLeft?(host: string): boolean;
}

/** A header of the mesh itself, for the final response. */
export interface AddedHeader {
  /** In lower case. */
  readonly name: string;
  readonly values: readonly string[];
}
