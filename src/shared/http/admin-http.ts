import type { ServiceKey } from "../core/names.ts";
import { DEFAULT_NAMESPACE, serviceKey } from "../core/names.ts";
import { invalidArgument } from "../core/violations.ts";
import type { Principal } from "../listener/authorizer.ts";
import type { HttpAnswer } from "./http-answer.ts";

/** @throws MeshError INVALID_ARGUMENT */
export function serviceFromQuery({ query }: AdminRequest): ServiceKey {
  const service = query.get("service") ?? "";
  if (service !== "") return serviceKey(query.get("namespace") || DEFAULT_NAMESPACE, service);
  const description = "is missing; say ?service=NAME, and &namespace=NAME for another one";
  throw invalidArgument([{ field: "service", description }]);
}

export interface AdminRequest {
  readonly path: string;
  readonly query: ReadonlyMap<string, string>;
  readonly caller: Principal;
  /** Aborts when the caller stops waiting for the response. */
  readonly signal: AbortSignal;
}

/** A request that changes something: a POST with a JSON object. */
export interface AdminPostRequest extends AdminRequest {
  readonly fields: Readonly<Record<string, unknown>>;
}

/** The handlers of POST requests, by path. A thrown MeshError determines the response's status and text. */
export type AdminPostRoutes = Readonly<
  Record<string, (change: AdminPostRequest) => Promise<HttpAnswer>>
>;

/** Serves static files, which contain no mesh data and need no token. Returns `undefined` for an unknown path. */
export type StaticFileHandler = (
  path: string,
  acceptsGzip: boolean,
) => Promise<HttpAnswer> | undefined;

/** Request handlers by path. An unknown path returns the list of paths. A thrown MeshError sets status and text. */
export type AdminRoutes = Readonly<
  Record<string, (request: AdminRequest) => HttpAnswer | Promise<HttpAnswer>>
>;

/** Synchronous request handlers by path, whose responses do not depend on the caller. */
export type SyncAdminRoutes = Readonly<
  Record<string, (request: Pick<AdminRequest, "path" | "query">) => HttpAnswer>
>;
