import type { HttpAnswer } from "../../../../shared/http/http-answer.ts";
import type { Principal } from "../../../../shared/listener/authorizer.ts";

export interface RegistryHttpRequest {
  readonly method: string;
  /** The percent-decoded path segments: `/v1/agent/services` has three. */
  readonly path: readonly string[];
  /** Must not be modified, because requests without a query share one object. */
  readonly query: URLSearchParams;
  /** The Accept header; `""` if absent. */
  readonly accept: string;
  readonly acceptsGzip: boolean;
  readonly userAgent?: string;
  /** The headers X-Consul-Namespace and X-Consul-Partition. */
  readonly consulNamespace?: string;
  readonly consulPartition?: string;
  /** The X-Forwarded-For header, which is not verified. */
  readonly forwardedFor?: string;
  /** `""` if the request has no body. */
  readonly body: string;
  readonly caller: Principal;
  /** Aborts when the caller stops waiting for the response. */
  readonly signal: AbortSignal;
}

/** Implements another registry's HTTP API. A thrown MeshError determines the response's status and text. */
export type RegistryHttpHandler = (
  request: RegistryHttpRequest,
) => HttpAnswer | Promise<HttpAnswer>;
