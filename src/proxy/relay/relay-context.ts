import type { Socket } from "node:net";
import type { InboundCaller } from "../../identity/mesh-identity.ts";
import type { AdmissionQueues } from "../../shared/listener/admission.ts";
import type { ExchangeHandler } from "../exchange.ts";
import type { ClientTokenVerifier } from "./client-tokens.ts";
import type { EndpointPools } from "./endpoint-pools.ts";

/** Shared by all connections of one listener. */
export interface RelayContext {
  readonly handler: ExchangeHandler;
  readonly pools: EndpointPools;
  readonly admission: AdmissionQueues;
  /** What clients use to connect to this listener, for X-Forwarded-Proto. */
  readonly scheme: "http" | "https";
  /** Tokens that clients must present; `undefined` accepts all clients. */
  readonly tokens: ClientTokenVerifier | undefined;
  /** On a public port, decides whether to trust a peer's forwarding headers. Other ports trust every peer. */
  readonly trusts?: ((address: string) => boolean) | undefined;
  /** Once true, each response asks its client to close the connection. */
  isStopping: boolean;
  /** How long a connection may wait for its next request. */
  maxIdleMs: number;
  /** Hands a connection over to the HTTP/2 relay. @param bytes received so far, starting with the preface. */
  readonly speakHttp2: (socket: Socket, bytes: Buffer, caller?: InboundCaller) => void;
  /** Hands a connection over after an accepted CONNECT. @param bytes received after its head. */
  readonly openTunnel: (socket: Socket, host: string, bytes: Buffer) => void;
}

export interface ClientConnectionRelay {
  /** Called at intervals to check timeouts. @param elapsedMs since the last call. */
  waited(elapsedMs: number, headTimeoutMs: number): void;
  /** Finishes open requests, and makes the client use another connection for new ones. */
  drain(): void;
  /**
   * Called just before the connection is cut. Sends an error for each write that an instance may have read, because
   * clients repeat a request whose connection closes without a response.
   */
  failWrites?(): void;
}
