import {
  type Authenticator,
  credsAuthenticator,
  nkeyAuthenticator,
  tokenAuthenticator,
  usernamePasswordAuthenticator,
} from "nats";
import { readTextFile } from "../files/text-file.ts";
import type { NatsServer, NatsSettings } from "./nats-settings.ts";

/** The size limit of a secret file, far above any real secret. It also catches a path to the wrong file. */
const MAX_BYTES = 64 * 1024;

/** A secret that cannot be used. The message names the file, never its content. */
export class NatsSecretError extends Error {
  override readonly name = "NatsSecretError";
}

/**
 * Returns the authenticator for `server`. Reads the files on each call, so that changes apply at the next connect.
 * @throws NatsSecretError
 */
export function natsAuthenticatorFor(
  settings: NatsSettings,
  server: NatsServer,
): Authenticator | undefined {
  const { credsFile, nkeyFile, user, passwordFile, tokenFile } = settings;
  if (credsFile !== undefined) {
    // The creds parser requires a newline after the last dashes.
    const content = bytes(`${readSecret(credsFile)}\n`);
    return tried(credsFile, "user credentials", credsAuthenticator(content));
  }
  if (nkeyFile !== undefined) {
    return tried(nkeyFile, "nkey seed", nkeyAuthenticator(bytes(readSecret(nkeyFile))));
  }
  if (passwordFile !== undefined) {
    return usernamePasswordAuthenticator(user ?? "", readSecret(passwordFile));
  }
  if (tokenFile !== undefined) return tokenAuthenticator(readSecret(tokenFile));
  if (server.user !== undefined) {
    return usernamePasswordAuthenticator(server.user, server.password);
  }
  return server.token === undefined ? undefined : tokenAuthenticator(server.token);
}

/** Validates an authenticator with a trial signature, because `nats` would throw on a bad seed while connecting. */
function tried(path: string, content: string, authenticator: Authenticator): Authenticator {
  try {
    authenticator("trial");
  } catch {
    throw new NatsSecretError(`${path} contains no valid ${content}: check the file`);
  }
  return authenticator;
}

function readSecret(path: string): string {
  let text: string;
  try {
    text = readTextFile(path).trim();
  } catch (error) {
    const code = error instanceof Error && "code" in error ? String(error.code) : String(error);
    throw new NatsSecretError(
      `cannot read ${path} (${code}): check the path, and that this process's user may read it`,
    );
  }
  if (text === "") throw new NatsSecretError(`${path} is empty`);
  if (text.length > MAX_BYTES) throw new NatsSecretError(`${path} is larger than 64 KiB`);
  return text;
}

function bytes(text: string): Uint8Array {
  return new TextEncoder().encode(text);
}
