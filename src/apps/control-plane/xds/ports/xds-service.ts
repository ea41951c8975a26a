import type { Locality } from "../../../../core/model/instance.ts";
import type { MeshError } from "../../../../core/model/mesh-error.ts";
import type { Principal } from "../../../../ports/authorizer.ts";
import type { XdsContent, XdsType, XdsUpdate } from "../core/resource.ts";

/**
 * The two forms of the protocol. `state`: each answer about listeners and clusters lists all that the client asked for.
 * `delta`: answers hold what changed.
 */
export type XdsVariant = "state" | "delta";

/** A client as it introduced itself. */
export interface XdsNode {
  /** Often the same for many processes, because it comes from a file. */
  readonly id: string;
  readonly userAgent: string;
  readonly version: string;
  readonly locality: Locality;
  /** Its bootstrap names a source of certificates, so it can be told to use mutual TLS. */
  readonly hasIdentity?: boolean;
}

/** One request on a stream. */
export interface XdsRequest {
  readonly type: XdsType;
  /** Of the answer that this acknowledges or refuses; `""` for none. */
  readonly nonce: string;
  /** Why the client refuses that answer; `""` when it does not. */
  readonly rejection: string;
  /** All names that it wants now; `undefined` in the delta form. */
  readonly names: readonly string[] | undefined;
  readonly subscribe: readonly string[];
  readonly unsubscribe: readonly string[];
  /** Whether it holds resources of this type from an earlier stream. */
  readonly isReturning: boolean;
  /** Versions of these, by name; known in the delta form only. */
  readonly held: ReadonlyMap<string, string>;
}

/** The server's end of a stream. */
export interface XdsSink {
  /** Sends one encoded answer. @returns false on back-pressure: nothing more until `writable`. */
  send(frame: Uint8Array): boolean;
  /** Ends the stream; without an error with status OK. */
  end(error?: MeshError): void;
  /** Ends the stream, and makes the client open its next one on a new connection, which may lead to another replica. */
  sendAway(): void;
}

/** One open stream, as the gRPC handler drives it. */
export interface XdsSession {
  request(request: XdsRequest): void;
  writable(): void;
  /** @param isByClient it ended the stream, or its process is gone; false when the connection broke */
  closed(isByClient: boolean): void;
}

/** Requests of a client to one service since its last report. */
export interface XdsLoad {
  /** As the client was told it. */
  readonly cluster: string;
  readonly inProgress: number;
  readonly succeeded: number;
  readonly failed: number;
  /** Never sent, because no endpoint was there or a limit was reached. */
  readonly dropped: number;
}

/** One stream of reports. */
export interface XdsLoadSession {
  /** All services that the client called since its last report, or has requests at. */
  reported(loads: readonly XdsLoad[]): void;
  closed(): void;
}

/** Clients that speak xDS: gRPC libraries and Envoy. */
export interface XdsService {
  /** A name that the caller may not watch gets an answer that says so. @throws MeshError LIMIT_REACHED or DRAINING */
  open(caller: Principal, node: XdsNode, variant: XdsVariant, sink: XdsSink): XdsSession;
  /** How often clients report their load. */
  readonly loadIntervalMs: number;
  /** A client begins to report what it sends. */
  openLoads(caller: Principal, sink?: Pick<XdsSink, "sendAway">): XdsLoadSession;
}

/** Encodes for xDS. */
export interface XdsEncoder {
  resource(content: XdsContent): Uint8Array;
  /** A whole message, which may be sent on many streams. */
  update(update: XdsUpdate, variant: XdsVariant): Uint8Array;
}
