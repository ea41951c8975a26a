import { existsSync } from "node:fs";
import { join } from "node:path";
import type { ControlPlaneAccessSettings } from "../../../../client/control-plane-access.ts";
import type { SavedIdentity } from "../../../../identity/member/identity-folder.ts";
import { DEFAULT_IDENTITY_DIR, NO_IDENTITY } from "../../../../shared/core/trust.ts";
import { readChecksummed } from "../../../../shared/files/checksummed.ts";
import { IDENTITY_FILE } from "../../../../shared/files/formats.ts";

/**
 * The identity folder that a command uses. Without other credentials, defaults to the folder that `weir init` and `weir
 * join` write.
 */
export function identityFolderOf(settings: ControlPlaneAccessSettings): string | undefined {
  const { identity, ca, cert, token, tokenFile } = settings;
  if (identity !== undefined) return identity === NO_IDENTITY ? undefined : identity;
  const hasOthers = (ca ?? cert ?? token ?? tokenFile) !== undefined;
  const isThere = existsSync(join(DEFAULT_IDENTITY_DIR, "identity"));
  return hasOthers || !isThere ? undefined : DEFAULT_IDENTITY_DIR;
}

/** Reads a command's identity. Every command loads this module, so validation and errors are left to `withIdentity`. */
export function savedIdentityOf(
  settings: ControlPlaneAccessSettings,
): Partial<SavedIdentity> | undefined {
  const folder = identityFolderOf(settings);
  if (folder === undefined) return undefined;
  try {
    const file = readChecksummed(join(folder, "identity"), IDENTITY_FILE);
    return file.kind === "ok" ? JSON.parse(file.body.toString()) : undefined;
  } catch {
    return undefined;
  }
}

/** Returns the addresses at which the identity joined, then its known replicas. Empty unless `weir join` created it. */
export function joinedServers(settings: ControlPlaneAccessSettings): readonly string[] {
  const { joinedAt, replicas = [] } = savedIdentityOf(settings) ?? {};
  return joinedAt === undefined ? [] : [...new Set([...joinedAt, ...replicas])];
}
