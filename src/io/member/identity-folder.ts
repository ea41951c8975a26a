import { X509Certificate } from "node:crypto";
import { accessSync, constants, existsSync } from "node:fs";
import { join } from "node:path";
import { z } from "zod";
import { forAnotherIdentity } from "../../core/identity/token-text.ts";
import { type MemberTrust, SECURITY_MODES } from "../../core/identity/trust.ts";
import { MeshError } from "../../core/model/mesh-error.ts";
import { inheritAccess, replaceFile } from "../file/atomic-file.ts";
import { checksummedBytes, readChecksummed } from "../file/checksummed.ts";
import { IDENTITY_FILE } from "../file/formats.ts";
import { makeFolder } from "../file/make-folder.ts";
import { storageFailed } from "../file/storage-error.ts";
import { identityIn } from "../identity/peer-identity.ts";

/** What a member keeps. One file holds all of it, so that key and certificates are replaced together. */
export interface SavedIdentity {
  readonly key: string;
  /** A leaf with its chain for each identity. */
  readonly certificates: readonly string[];
  /** Of the trust when they were issued. */
  readonly generation: number;
  /** By this machine's wall clock. */
  readonly issuedAtMs: number;
  readonly trust: MemberTrust;
  /** Where replicas were last known to be. */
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
  }),
  replicas: z.array(z.string()),
  joinedAt: z.array(z.string()).optional(),
});

const FILE = "identity";

export function hasIdentity(folder: string): boolean {
  return existsSync(join(folder, FILE));
}

/** @returns `undefined` when there is none. @throws MeshError STORAGE_FAILED for one that cannot be used */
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
  try {
    return schema.parse(JSON.parse(json));
  } catch {
    return undefined;
  }
}

/** Before a join, so that no token is spent on an identity that cannot be kept. @throws MeshError STORAGE_FAILED */
export function prepareFolder(folder: string): void {
  try {
    makeFolder(folder);
    accessSync(folder, constants.W_OK);
  } catch (error) {
    throw storageFailed("create", folder, error);
  }
}

/** The SPIFFE ID that it calls others as, and its holder. */
export function namesOf({ certificates: [first = ""] }: SavedIdentity) {
  const { id = "", holder = "" } = identityIn(new X509Certificate(first)) ?? {};
  return { id, holder };
}

/**
 * Also writes `ca.pem`, `cert.pem` and `key.pem`, for curl and grpcurl.
 * @param mayReplace another identity that the folder holds
 * @throws MeshError STORAGE_FAILED, or INVALID_ARGUMENT when it holds one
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
    // Several commands may renew one identity at the same time.
    await replaceFile(
      path,
      (file) => inheritAccess(file, path).then(() => file.writeFile(content)),
      `${path}.${crypto.randomUUID()}.tmp`,
    );
  }
}

/** A damaged file holds no identity, and is mended by the next save. */
function checkSameIdentity(folder: string, saved: SavedIdentity): void {
  const file = readChecksummed(join(folder, FILE), IDENTITY_FILE);
  const present = file.kind === "ok" ? parsed(file.body.toString()) : undefined;
  const [id, presentId] = [namesOf(saved).id, namesOf(present ?? saved).id];
  if (id !== presentId) throw forAnotherIdentity(id, `${presentId} in ${folder}`);
}
