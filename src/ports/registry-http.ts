import type { Principal } from "./authorizer.ts";
import type { HttpAnswer } from "./http-answer.ts";

/** A request of a program that was written for another registry. */
export interface RegistryRequest {
  readonly method: string;
  /** Its segments, each without escapes: `/v1/agent/services` has three. */
  readonly path: readonly string[];
  /** Not to be changed: requests without one share it. */
  readonly query: URLSearchParams;
  /** What the client wants to read; `""` when it does not say. */
  readonly accept: string;
  /** Whether it unpacks an answer with `content-encoding: gzip`. */
  readonly acceptsGzip: boolean;
  /** The header X-Forwarded-For, which proves nothing. */
  readonly forwardedFor?: string;
  /** `""` without one. */
  readonly body: string;
  readonly caller: Principal;
  /** Aborts when the caller waits no longer. */
  readonly signal: AbortSignal;
}

/** Another registry's API. A MeshError becomes its status and text. */
export type RegistryApi = (request: RegistryRequest) => HttpAnswer | Promise<HttpAnswer>;
