import { existsSync } from "node:fs";
import { join } from "node:path";
import { DEFAULT_IDENTITY, NO_IDENTITY } from "../../../../core/identity/trust.ts";
import { readChecksummed } from "../../../../io/file/checksummed.ts";
import { IDENTITY_FILE } from "../../../../io/file/formats.ts";
import type { SavedIdentity } from "../../../../io/member/identity-folder.ts";
import type { ControlPlaneAccessSettings } from "../../../../ports/control-plane-access.ts";

/** The folder of the identity that a command uses; without other credentials, that of `weir init` and `weir join`. */
export function identityFolderOf(settings: ControlPlaneAccessSettings): string | undefined {
  const { identity, ca, cert, token, tokenFile } = settings;
  if (identity !== undefined) return identity === NO_IDENTITY ? undefined : identity;
  const hasOthers = (ca ?? cert ?? token ?? tokenFile) !== undefined;
  const isThere = existsSync(join(DEFAULT_IDENTITY, "identity"));
  return hasOthers || !isThere ? undefined : DEFAULT_IDENTITY;
}

/**
 * Where a command's identity joined, then the replicas that it has heard of; none unless `weir join` made it.
 * Every command loads this file, so it leaves the schema, and the report of a damaged identity, to `withIdentity`.
 */
export function joinedServers(settings: ControlPlaneAccessSettings): readonly string[] {
  const folder = identityFolderOf(settings);
  if (folder === undefined) return [];
  try {
    const file = readChecksummed(join(folder, "identity"), IDENTITY_FILE);
    if (file.kind !== "ok") return [];
    const { joinedAt, replicas } = JSON.parse(file.body.toString()) as SavedIdentity;
    return joinedAt === undefined ? [] : [...new Set([...joinedAt, ...replicas])];
  } catch {
    return [];
  }
}
