import { existsSync, readFileSync } from "node:fs";
import { rename } from "node:fs/promises";
import { join } from "node:path";
import {
  generatePrivateKey,
  isSignedBy,
  publicKeyOf,
  signText,
} from "../../../../../identity/tls/keys.ts";
import { rootChainFromPin } from "../../../../../identity/tls/root-succession.ts";
import { MeshError } from "../../../../../shared/core/mesh-error.ts";
import { inheritAccess, replaceFile, syncFolder } from "../../../../../shared/files/atomic-file.ts";
import { checksummedBytes, readChecksummed } from "../../../../../shared/files/checksummed.ts";
import { AUTHORITY_FILE } from "../../../../../shared/files/formats.ts";
import { makeFolder } from "../../../../../shared/files/make-folder.ts";
import { errorCode, storageFailedError } from "../../../../../shared/files/storage-error.ts";
import { type Authority, activeRoot } from "../../core/authority.ts";
import { type CaSecrets, decryptSecrets } from "./sealed-secrets.ts";

/** The CA state as stored and sent. The active root signs it, so other writers to the store cannot alter it. */
export interface SignedAuthority {
  readonly authority: Authority;
  /** The exact JSON text that was signed, and its signature. Kept as text because stores reorder JSON fields. */
  readonly stored: { readonly body: string; readonly signature: string };
}

const PURPOSE = "authority";
export const KEY_FILE = "replica-key.pem";
/** The file of a pending replacement key, which takes over once the saved CA state is encrypted for it. */
const NEXT_KEY_FILE = "replica-key.next.pem";
const FILE = "authority";

export function signAuthorityState(authority: Authority, { rootKey }: CaSecrets): SignedAuthority {
  const body = JSON.stringify(authority);
  return { authority, stored: { body, signature: signText(rootKey, PURPOSE, body) } };
}

/**
 * Parses a stored CA state and verifies its signature.
 * @param pin the trusted root's pin; omit it for a replica's own file, which is verified by its own root
 * @returns `undefined` unless the pinned root, or a successor of it, has signed the state
 */
export function parseVerifiedAuthority(json: string, pin?: string): SignedAuthority | undefined {
  try {
    const { body, signature } = JSON.parse(json) as SignedAuthority["stored"];
    const authority = JSON.parse(body) as Authority;
    const signer =
      rootChainFromPin(authority.roots, pin ?? activeRoot(authority).pin)?.at(-1)?.cert ?? "";
    const isSigned = isSignedBy(signer, PURPOSE, body, signature);
    return isSigned ? { authority, stored: { body, signature } } : undefined;
  } catch {
    return undefined;
  }
}

/** Decrypts the CA secrets with a replica's key. @returns `undefined` if the replica was revoked or never joined */
export function secretsFor(authority: Authority, key: string): CaSecrets | undefined {
  const publicKey = publicKeyOf(key);
  const own = authority.replicas.find((one) => one.publicKey === publicKey);
  return own && decryptSecrets(own.sealed, key);
}

/** The CA files in a replica's state directory. Backups hold the key only in encrypted form. */
export interface ReplicaFiles {
  readonly key: string;
  /** The new key from an interrupted key replacement. The shared state may already be encrypted for it. */
  readonly nextKey?: string | undefined;
  readonly state: SignedAuthority;
}

export function isInitialised(stateDir: string): boolean {
  return existsSync(join(stateDir, FILE));
}

/** Reads the CA state without decrypting its secrets, so no key is needed. @throws MeshError */
export function readAuthority(stateDir: string): Authority {
  const path = join(stateDir, FILE);
  const file = readChecksummed(path, AUTHORITY_FILE);
  const state = file.kind === "ok" ? parseVerifiedAuthority(file.body.toString()) : undefined;
  if (state === undefined) throw unusable(`${path} is missing or damaged`);
  return state.authority;
}

/** The stored settings of a replica that runs a NATS server. Unknown values are empty. */
export interface StoredNatsMember {
  readonly replicaId: string;
  readonly address: string;
  readonly cluster: string;
  /** The addresses of the other replicas. */
  readonly others: readonly string[];
}

/** Returns `undefined` if the cluster does not run its own NATS, or the CA file is missing or damaged. */
export function readOwnNatsMember(stateDir: string): StoredNatsMember | undefined {
  let authority: Authority;
  try {
    authority = readAuthority(stateDir);
  } catch {
    return undefined;
  }
  if (authority.nats === undefined) return undefined;
  const publicKeys = [KEY_FILE, NEXT_KEY_FILE].flatMap((name) => {
    const key = readKey(join(stateDir, name));
    return key === undefined ? [] : [publicKeyOf(key)];
  });
  const own = authority.replicas.find((one) => publicKeys.includes(one.publicKey));
  const others = authority.replicas.flatMap((one) => (one !== own && one.nats?.address) || []);
  return {
    replicaId: own?.replicaId ?? "",
    address: own?.nats?.address ?? "",
    cluster: authority.nats.cluster,
    others,
  };
}

/** @returns `undefined` if uninitialised @throws MeshError if the files are damaged, to avoid an unprotected start */
export function readReplicaFiles(stateDir: string): ReplicaFiles | undefined {
  const path = join(stateDir, FILE);
  const file = readChecksummed(path, AUTHORITY_FILE);
  if (file.kind === "missing") return undefined;
  const rejoin = `or move ${path} away and start with WEIR_JOIN set to a token of \`weir token create --role replica\``;
  const state = file.kind === "ok" ? parseVerifiedAuthority(file.body.toString()) : undefined;
  if (state === undefined) {
    const why = file.kind === "corrupt" ? file.reason : "its signature is wrong";
    throw unusable(
      `${path} cannot be used: ${why}; copy the file from another replica or a backup, ${rejoin}`,
    );
  }
  const keyPath = join(stateDir, KEY_FILE);
  const nextKey = readKey(join(stateDir, NEXT_KEY_FILE));
  const key = nextKey && secretsFor(state.authority, nextKey) ? nextKey : readKey(keyPath);
  if (key === undefined)
    throw unusable(
      `${keyPath} is missing or damaged; restore a backup into an empty directory with \`weir restore --identity\`, copy the key back, ${rejoin}`,
    );
  if (secretsFor(state.authority, key) === undefined)
    throw unusable(
      `${keyPath} is not the key of a replica of this cluster, or was revoked; restore the correct key, ${rejoin}`,
    );
  return { key, nextKey, state };
}

function readKey(path: string): string | undefined {
  try {
    const key = readFileSync(path, "utf8");
    return key.includes("PRIVATE KEY") && publicKeyOf(key) ? key : undefined;
  } catch (error) {
    if (errorCode(error) === "EACCES") throw storageFailedError("read", path, error);
    return undefined;
  }
}

/** Generates and saves a pending replacement for this replica's key. @throws MeshError STORAGE_FAILED */
export async function nextReplicaKey(stateDir: string): Promise<string> {
  const files = readReplicaFiles(stateDir);
  if (files !== undefined) await adoptNextKey(stateDir, files.state);
  const key = generatePrivateKey();
  await write(join(stateDir, NEXT_KEY_FILE), key, join(stateDir, KEY_FILE));
  return key;
}

async function adoptNextKey(stateDir: string, { authority }: SignedAuthority): Promise<void> {
  const [from, to] = [join(stateDir, NEXT_KEY_FILE), join(stateDir, KEY_FILE)];
  const key = readKey(from);
  if (key === undefined || secretsFor(authority, key) === undefined) return;
  await rename(from, to)
    .then(() => syncFolder(stateDir))
    .catch((error: unknown) => Promise.reject(storageFailedError("write", to, error)));
}

/** Generates a key and saves it before use, so that a failed write wastes no token. @throws MeshError STORAGE_FAILED */
export async function newReplicaKey(stateDir: string): Promise<string> {
  try {
    makeFolder(stateDir);
  } catch (error) {
    throw storageFailedError("create", stateDir, error);
  }
  const key = generatePrivateKey();
  await write(join(stateDir, KEY_FILE), key);
  return key;
}

/** @throws MeshError STORAGE_FAILED */
export async function saveAuthority(stateDir: string, state: SignedAuthority): Promise<void> {
  const body = Buffer.from(JSON.stringify(state.stored));
  await write(join(stateDir, FILE), await checksummedBytes(AUTHORITY_FILE, [body]));
  await adoptNextKey(stateDir, state);
}

function write(path: string, content: string | Buffer, like = path): Promise<void> {
  return replaceFile(path, (file) => inheritAccess(file, like).then(() => file.writeFile(content)));
}

function unusable(message: string): MeshError {
  return new MeshError("STORAGE_FAILED", message, { isPermanent: true });
}
