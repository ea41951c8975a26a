import type { experimental } from "@grpc/grpc-js";
import { MESH_DOMAIN } from "../../../../routing/core/match.ts";
import { MeshError } from "../../../../shared/core/mesh-error.ts";
import { isName } from "../../../../shared/core/names.ts";

export const MESH_SCHEME = "weir";

export interface MeshTarget {
  /** The name given to `Mesh.connect`. If `undefined`, the only open mesh or the default mesh is used. */
  readonly mesh: string | undefined;
  /** If `undefined`, the mesh connection's namespace is used. */
  readonly namespace: string | undefined;
  readonly service: string;
}

const FORMS = "write weir:SERVICE, weir:NAMESPACE/SERVICE or weir://MESH/NAMESPACE/SERVICE";

/**
 * Parses `weir:orders`, `weir:shop/orders`, `weir://MESH/orders` or `weir://MESH/shop/orders`.
 *
 * @throws MeshError INVALID_ARGUMENT if the target is malformed
 */
export function parseMeshTarget({ authority, path }: experimental.GrpcUri): MeshTarget {
  const parts = path.split("/");
  const service = parts.pop() ?? "";
  const namespace = parts.pop();
  const areNames = isName(service) && (namespace === undefined || isName(namespace));
  if (!areNames || parts.length > 0) {
    throw new MeshError(
      "INVALID_ARGUMENT",
      `"${textOf(authority, path)}" names no service: ${FORMS}`,
    );
  }
  return { mesh: authority === "" ? undefined : authority, namespace, service };
}

/**
 * Returns the `:authority` of a target, which TLS also expects in server certificates. HTTP clients use the same name:
 * `orders.weir` or `orders.shop.weir`. The channel options `grpc.default_authority` and `grpc.ssl_target_name_override`
 * override it.
 */
export function authorityOf({ namespace, service }: MeshTarget): string {
  return namespace === undefined
    ? `${service}.${MESH_DOMAIN}`
    : `${service}.${namespace}.${MESH_DOMAIN}`;
}

function textOf(authority: string | undefined, path: string): string {
  return `${MESH_SCHEME}:${authority === undefined ? "" : `//${authority}/`}${path}`;
}
