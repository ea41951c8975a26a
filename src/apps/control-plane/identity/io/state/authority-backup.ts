import { z } from "zod";
import { publicKeyOf } from "../../../../../identity/tls/keys.ts";
import { sealText, unsealText } from "../../../../../identity/tls/sealed-text.ts";
import { MeshError } from "../../../../../shared/core/mesh-error.ts";
import { checksummedBytes } from "../../../../../shared/files/checksummed.ts";
import { AUTHORITY_FILE } from "../../../../../shared/files/formats.ts";
import type { BackupRecipient } from "../../core/backup-recipients.ts";
import { parseVerifiedAuthority, type ReplicaFiles, secretsFor } from "./signed-authority.ts";

const sealedKeysSchema = z.object({
  sealedKeys: z
    .array(
      z.object({ name: z.string(), holder: z.string(), publicKey: z.string(), sealed: z.string() }),
    )
    .default([]),
});

/**
 * Builds a backup's `authority` file: the replica's own file, with the replica's key encrypted for each recipient. The
 * keys are a field of this file, so that every release of `weir backup` saves them.
 */
export function encodeAuthorityBackup(
  { key, state }: ReplicaFiles,
  recipients: readonly BackupRecipient[],
): Promise<Uint8Array> {
  const sealedKeys = recipients.map((one) => ({ ...one, sealed: sealText(key, one.publicKey) }));
  const body = JSON.stringify({ ...state.stored, sealedKeys });
  return checksummedBytes(AUTHORITY_FILE, [Buffer.from(body)]);
}

/** @param body the body of a backup's `authority` file @throws MeshError INVALID_ARGUMENT */
export function sealedKeysIn(body: string): (BackupRecipient & { readonly sealed: string })[] {
  try {
    return sealedKeysSchema.parse(JSON.parse(body)).sealedKeys;
  } catch (cause) {
    throw damaged(cause);
  }
}

/**
 * Decrypts the replica's key in a backup's `authority` file.
 * @returns `undefined` if the file is encrypted for none of `backupKeys`
 * @throws MeshError INVALID_ARGUMENT
 */
export function replicaKeyIn(body: string, backupKeys: readonly string[]): string | undefined {
  const sealedKeys = sealedKeysIn(body);
  for (const backupKey of backupKeys) {
    const own = sealedKeys.find(({ publicKey }) => publicKey === publicKeyOf(backupKey));
    if (own === undefined) continue;
    try {
      const key = unsealText(own.sealed, backupKey);
      const state = parseVerifiedAuthority(body);
      if (state && secretsFor(state.authority, key)) return key;
    } catch (cause) {
      throw damaged(cause);
    }
    throw damaged();
  }
  return undefined;
}

function damaged(cause?: unknown): MeshError {
  const message = "the CA in the backup's file `authority` is damaged; use another backup";
  return new MeshError("INVALID_ARGUMENT", message, { cause });
}
