import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { MeshError } from "../../shared/core/mesh-error.ts";
import { inheritAccess, replaceFile } from "../../shared/files/atomic-file.ts";
import { storageFailedError } from "../../shared/files/storage-error.ts";
import { generatePrivateKey, publicKeyOf } from "../tls/keys.ts";

const PREFIX = "backup-key-";

/**
 * Returns the public key for which backups are encrypted for an operator, and creates the key if necessary. The
 * identity's own key cannot serve, because every renewal replaces it. A new holder gets a new key, because the former
 * identity in the folder may have been stolen. No key is ever overwritten, because older backups need it.
 * @throws MeshError
 */
export async function ensureBackupKey(folder: string, holder: string): Promise<string> {
  const prefix = `${PREFIX}${holder}-`;
  const [present] = readBackupKeys(folder, prefix);
  if (present !== undefined) return publicKeyOf(present);
  const key = generatePrivateKey();
  await replaceFile(join(folder, `${prefix}${crypto.randomUUID().slice(0, 8)}.pem`), (file) =>
    inheritAccess(file, join(folder, "identity")).then(() => file.writeFile(key)),
  );
  return publicKeyOf(key);
}

/** Returns the private backup keys in an identity's folder, as PEM. @throws MeshError STORAGE_FAILED */
export function readBackupKeys(folder: string, prefix = PREFIX): string[] {
  let names: string[];
  try {
    names = readdirSync(folder).sort();
  } catch (error) {
    throw storageFailedError("read", folder, error);
  }
  return names
    .filter((name) => name.startsWith(prefix) && name.endsWith(".pem"))
    .map((name) => readKey(join(folder, name)));
}

function readKey(path: string): string {
  let key: string;
  try {
    key = readFileSync(path, "utf8");
  } catch (error) {
    throw storageFailedError("read", path, error);
  }
  try {
    publicKeyOf(key);
    return key;
  } catch (cause) {
    const message = `${path} holds no key in PEM format; put back a copy of the file, or move it away`;
    throw new MeshError("STORAGE_FAILED", message, { cause });
  }
}
