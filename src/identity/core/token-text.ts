import { errorDetailFor, hasErrorCondition } from "../../shared/core/error-condition.ts";
import { parseHostPort } from "../../shared/core/host-port.ts";
import { MeshError } from "../../shared/core/mesh-error.ts";

/** `weir-join-1.ID.SECRET.PIN.HOST:PORT,...` */
export interface JoinToken {
  readonly id: string;
  readonly secret: string;
  /** The pin of the root CA that was active when the token was created. */
  readonly pin: string;
  /** The control plane's addresses; may be empty. */
  readonly addresses: readonly string[];
}

const JOIN = /^weir-join-1\.([0-9a-f]{10})\.([\w-]{32})\.([\w-]{43})\.(.*)$/;
const BEARER = /^weir-bearer-1\.([0-9a-f]{10})\.([\w-]{32})$/;

export function joinTokenText({ id, secret, pin, addresses }: JoinToken): string {
  return `weir-join-1.${id}.${secret}.${pin}.${addresses.join(",")}`;
}

/** An error message that omits the token, because the token is secret. */
export const INVALID_JOIN_TOKEN_TEXT =
  "this is not a whole join token; `weir token create` prints one that begins with weir-join-1";

export function parseJoinToken(text: string): JoinToken | undefined {
  const [, id, secret = "", pin = "", rest = ""] = JOIN.exec(text.trim()) ?? [];
  const addresses = rest === "" ? [] : rest.split(",");
  const isWhole = id !== undefined && addresses.every((one) => parseHostPort(one)?.port);
  return isWhole ? { id, secret, pin, addresses } : undefined;
}

/** @throws MeshError INVALID_ARGUMENT */
export function readJoinToken(text: string): JoinToken {
  const token = parseJoinToken(text);
  if (token === undefined) throw new MeshError("INVALID_ARGUMENT", INVALID_JOIN_TOKEN_TEXT);
  return token;
}

export function bearerTokenText({ id, secret }: Pick<JoinToken, "id" | "secret">): string {
  return `weir-bearer-1.${id}.${secret}`;
}

export function parseBearerToken(text: string): Pick<JoinToken, "id" | "secret"> | undefined {
  const [, id, secret = ""] = BEARER.exec(text) ?? [];
  return id === undefined ? undefined : { id, secret };
}

/** The audience required of Kubernetes service account tokens, so that tokens meant for other systems cannot join. */
export const K8S_TOKEN_AUDIENCE = "weir";

/** The prefix of holders that joined with a service account. Other holders start with their join token's id. */
export const ACCOUNT_HOLDER_PREFIX = "k8s-";

export function isServiceAccountHolder(holder: string): boolean {
  return holder.startsWith(ACCOUNT_HOLDER_PREFIX);
}

export function identityMismatchError(tokenFor: string, present: string): MeshError {
  const remedy =
    "give each program a folder of its own with --state-dir or --identity, or remove the present identity's folder";
  const message = `the token is for another identity: ${tokenFor} would replace ${present}; ${remedy}`;
  return new MeshError("INVALID_ARGUMENT", message, errorDetailFor("TOKEN_FOR_ANOTHER_IDENTITY"));
}

export function isIdentityMismatchError(error: unknown): boolean {
  return hasErrorCondition(error, "TOKEN_FOR_ANOTHER_IDENTITY");
}
