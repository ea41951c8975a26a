import { X509Certificate } from "node:crypto";
import { accessSync, constants, existsSync } from "node:fs";
import { join } from "node:path";
import { z } from "zod";
import { MeshError } from "../../shared/core/mesh-error.ts";
import { parseJsonOrUndefined } from "../../shared/core/parse-json.ts";
import { type MemberTrust, SECURITY_MODES } from "../../shared/core/trust.ts";
import { inheritAccess, replaceFile } from "../../shared/files/atomic-file.ts";
import { checksummedBytes, readChecksummed } from "../../shared/files/checksummed.ts";
import { IDENTITY_FILE } from "../../shared/files/formats.ts";
import { makeFolder } from "../../shared/files/make-folder.ts";
import { storageFailedError } from "../../shared/files/storage-error.ts";
import { identityMismatchError } from "../core/token-text.ts";
import { identityInCertificate } from "../tls/peer-identity.ts";

/** A member's persisted identity. It is a single file, so that key and certificates are replaced atomically. */
export interface SavedIdentity {
  readonly key: string;
  /** One leaf certificate with its chain per SPIFFE ID. */
  readonly certificates: readonly string[];
  /** The trust generation at the time the certificates were issued. */
  readonly generation: number;
  /** When the certificates were issued, by this machine's wall clock. */
  readonly issuedAtMs: number;
  readonly trust: MemberTrust;
  /** The last known replica addresses. */
  readonly replicas: readonly string[];
  /** Where `weir join` reached the control plane. */
  readonly joinedAt?: readonly string[] | undefined;
}

const schema: z.ZodType<SavedIdentity> = z.object({
  key: z.string(),
  certificates: z.array(z.string()).min(1),
  generation: z.number(),
  issuedAtMs: z.number(),
  trust: z.object({
    trustDomain: z.string(),
    version: z.number(),
    roots: z.string(),
    mode: z.enum(SECURITY_MODES),
    revoked: z.array(z.string()),
    pin: z.string(),
    generation: z.number(),
    receipt: z.string().optional(),
    regions: z
      .array(
        z.object({
          name: z.string(),
          trustDomain: z.string(),
          roots: z.string(),
          revoked: z.array(z.string()),
          relay: z.string().optional(),
        }),
      )
      .optional(),
  }),
  replicas: z.array(z.string()),
  joinedAt: z.array(z.string()).optional(),
});

const FILE = "identity";

export function hasIdentity(folder: string): boolean {
  return existsSync(join(folder, FILE));
}

/** @returns `undefined` if the folder has no identity. @throws MeshError STORAGE_FAILED if the file is unusable */
export function readIdentity(folder: string): SavedIdentity | undefined {
  const path = join(folder, FILE);
  const file = readChecksummed(path, IDENTITY_FILE);
  if (file.kind === "missing") return undefined;
  const saved = file.kind === "ok" ? parsed(file.body.toString()) : undefined;
  if (saved !== undefined) return saved;
  const why = file.kind === "corrupt" ? file.reason : "it holds no identity";
  const message = `${path} cannot be used: ${why}; remove it, and join again with a token of \`weir token create\``;
  throw new MeshError("STORAGE_FAILED", message, { isPermanent: true });
}

function parsed(json: string): SavedIdentity | undefined {
  return schema.safeParse(parseJsonOrUndefined(json)).data;
}

/** Creates a writable folder before a join, so that a failed save wastes no token. @throws MeshError STORAGE_FAILED */
export function prepareIdentityFolder(folder: string): void {
  try {
    makeFolder(folder);
    accessSync(folder, constants.W_OK);
  } catch (error) {
    throw storageFailedError("create", folder, error);
  }
}

/** Returns the SPIFFE ID and the holder of an identity's first certificate, which outgoing calls use. */
export function idAndHolderOf({ certificates: [first = ""] }: SavedIdentity) {
  const { id = "", holder = "" } = identityInCertificate(new X509Certificate(first)) ?? {};
  return { id, holder };
}

/**
 * Saves an identity, and also writes `ca.pem`, `cert.pem` and `key.pem` for curl and grpcurl.
 * @param mayReplace allows overwriting a different identity
 * @throws MeshError STORAGE_FAILED, or INVALID_ARGUMENT if the folder holds a different identity
 */
export async function saveIdentity(
  folder: string,
  saved: SavedIdentity,
  mayReplace = false,
): Promise<void> {
  const files = {
    [FILE]: await checksummedBytes(IDENTITY_FILE, [Buffer.from(JSON.stringify(saved))]),
    "ca.pem": saved.trust.roots,
    "key.pem": saved.key,
    "cert.pem": saved.certificates[0] ?? "",
  };
  if (!mayReplace) checkSameIdentity(folder, saved);
  for (const [name, content] of Object.entries(files)) {
    const path = join(folder, name);
    // The temporary name is unique, because several commands may renew one identity at the same time.
    await replaceFile(
      path,
      (file) => inheritAccess(file, path).then(() => file.writeFile(content)),
      `${path}.${crypto.randomUUID()}.tmp`,
    );
  }
}

/** Throws if the folder holds a different identity. Ignores a corrupt file, which the next save overwrites. */
function checkSameIdentity(folder: string, saved: SavedIdentity): void {
  const file = readChecksummed(join(folder, FILE), IDENTITY_FILE);
  const present = file.kind === "ok" ? parsed(file.body.toString()) : undefined;
  const [id, presentId] = [idAndHolderOf(saved).id, idAndHolderOf(present ?? saved).id];
  if (id !== presentId) throw identityMismatchError(id, `${presentId} in ${folder}`);
}
