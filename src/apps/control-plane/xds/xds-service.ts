import type { Locality } from "../../../shared/core/instance.ts";
import type { MeshError } from "../../../shared/core/mesh-error.ts";
import type { Principal } from "../../../shared/listener/authorizer.ts";
import type { XdsContent, XdsType, XdsUpdate } from "./core/resource.ts";

/**
 * The xDS protocol variants. In `state` (state of the world), each listener or cluster response lists all subscribed
 * resources. In `delta`, responses contain only changes.
 */
export type XdsVariant = "state" | "delta";

/** The identity that an xDS client sends in its first request. */
export interface XdsNode {
  /** Often shared by many processes, because it comes from a bootstrap file. */
  readonly id: string;
  readonly userAgent: string;
  readonly version: string;
  readonly locality: Locality;
  /** Whether the client's bootstrap names a certificate source, so that it can use mutual TLS. */
  readonly hasIdentity?: boolean;
  /** The namespace of names that have none. It is not validated. Default: that of the client's identity. */
  readonly namespace?: string | undefined;
}

export interface XdsRequest {
  readonly type: XdsType;
  /** The nonce of the response that this request acknowledges or rejects; `""` for none. */
  readonly nonce: string;
  /** The client's reason for rejecting the response; `""` if it was not rejected. */
  readonly rejection: string;
  /** The full list of subscribed names; `undefined` in delta xDS. */
  readonly names: readonly string[] | undefined;
  readonly subscribe: readonly string[];
  readonly unsubscribe: readonly string[];
  /** Whether the client holds resources of this type from an earlier stream. */
  readonly isReturning: boolean;
  /** The versions of the resources that the client already holds, by name. Only in delta xDS. */
  readonly held: ReadonlyMap<string, string>;
}

export interface XdsSink {
  /** Sends one encoded response. @returns false on back-pressure: send nothing more until `writable` is called */
  send(frame: Uint8Array): boolean;
  /** Ends the stream, with status OK if there is no error. */
  end(error?: MeshError): void;
  /** Ends the stream, and makes the client open its next stream on a new connection, possibly to another replica. */
  sendAway(): void;
}

export interface XdsSession {
  request(request: XdsRequest): void;
  writable(): void;
  /** @param isByClient true if the client ended the stream or exited; false if the connection broke */
  closed(isByClient: boolean): void;
}

/** A client's request counts for one service since its last report. */
export interface XdsLoad {
  readonly cluster: string;
  readonly inProgress: number;
  readonly succeeded: number;
  readonly failed: number;
  /** The requests that were never sent, because no endpoint was available or a limit was reached. */
  readonly dropped: number;
}

export interface XdsLoadSession {
  /** Receives the load of each service that the client called since its last report, or is still calling. */
  reported(loads: readonly XdsLoad[]): void;
  closed(): void;
}

/** Serves xDS clients: gRPC libraries and Envoy. */
export interface XdsService {
  /** Opens a stream. An unauthorized name gets a response with the reason. @throws MeshError LIMIT_REACHED or DRAINING */
  open(caller: Principal, node: XdsNode, variant: XdsVariant, sink: XdsSink): XdsSession;
  readonly loadIntervalMs: number;
  openLoads(caller: Principal, sink?: Pick<XdsSink, "sendAway">): XdsLoadSession;
}

export interface XdsEncoder {
  resource(content: XdsContent): Uint8Array;
  /** Encodes a complete response, which may be sent on many streams. */
  update(update: XdsUpdate, variant: XdsVariant): Uint8Array;
}
