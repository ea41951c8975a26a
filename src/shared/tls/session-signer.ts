import { createHmac } from "node:crypto";
import { readSecretFile } from "./file-error.ts";

/** The default signing key. Session tokens then hide instance ids, but a client that knows the ids can forge them. */
const DEFAULT_SIGNING_KEY = "weir";

/** The length of a session token. 96 bits cannot be guessed, and are short enough to send with each request. */
const CHARACTERS = 16;

/**
 * Returns a function that signs session affinity tokens.
 * @param keyFile holds a secret that all agents share.
 * @throws MeshError INVALID_ARGUMENT if the file is unreadable or empty.
 */
export function createSessionSigner(keyFile: string | undefined): (text: string) => string {
  const key = keyFile === undefined ? DEFAULT_SIGNING_KEY : readSecretFile(keyFile).trim();
  return (text) => createHmac("sha256", key).update(text).digest("base64url").slice(0, CHARACTERS);
}
