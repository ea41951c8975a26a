import { parseBearerToken } from "../identity/core/token-text.ts";
import { certifiedServices, type MeshIdentity } from "../identity/mesh-identity.ts";
import type { ServiceKey } from "../shared/core/names.ts";
import { UNNAMED_SERVICE } from "../shared/core/own-namespace.ts";
import { readClientToken, type TokenSettings } from "../shared/tls/token-files.ts";

/**
 * Returns the services that a program's credentials stand for. A mesh's bearer token does not reveal its service.
 * @throws MeshError INVALID_ARGUMENT if the token file is unusable
 */
export function callerServices(
  identity: MeshIdentity | undefined,
  tokens: TokenSettings,
): ServiceKey[] {
  if (identity !== undefined) return certifiedServices(identity);
  return parseBearerToken(readClientToken(tokens) ?? "") === undefined ? [] : [UNNAMED_SERVICE];
}
