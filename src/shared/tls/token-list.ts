import { createHash, randomBytes, timingSafeEqual } from "node:crypto";
import { MeshError } from "../core/mesh-error.ts";
import type { BearerTokens } from "./bearer-tokens.ts";

/** Long enough that a token cannot be guessed. */
const MIN_TOKEN_LENGTH = 16;

/** The limit on tokens per list. Deployments with more callers should use client certificates. */
const MAX_TOKENS = 1_000;

/** The form that HTTP allows after `Bearer`. Source: RFC 6750, 2.1. */
const TOKEN = /^[A-Za-z0-9._~+/-]+=*$/;

const NAME = /^[A-Za-z0-9][A-Za-z0-9._@-]{0,62}$/;

/** The default name of a token. */
const UNNAMED = "token";

export interface NamedToken {
  readonly name: string;
  readonly token: string;
}

/**
 * Parses `TOKEN` or `NAME:TOKEN`, one a line; `#` begins a comment. All tokens are valid at once, so that
 * the old and the new one overlap during a rotation.
 *
 * @param from the file or the variable, for messages.
 * @param mayBeNone whether a text with comments alone is valid.
 * @throws MeshError INVALID_ARGUMENT that names the line, never the token.
 */
export function parseTokens(text: string, from: string, mayBeNone = false): NamedToken[] {
  const tokens: NamedToken[] = [];
  text.split(/\r?\n/).forEach((line, i) => {
    const entry = line.trim();
    if (entry === "" || entry.startsWith("#")) return;
    const bad = (why: string) => {
      return new MeshError("INVALID_ARGUMENT", `cannot use ${from}: line ${i + 1}: ${why}`);
    };
    const colon = entry.indexOf(":");
    const name = colon < 0 ? UNNAMED : entry.slice(0, colon).trim();
    const token = entry.slice(colon + 1).trim();
    if (!NAME.test(name))
      throw bad("the name before the colon may have letters, digits and . _ @ -");
    if (!TOKEN.test(token)) {
      throw bad(
        "a token has letters, digits and . _ ~ + / - only; make one with: openssl rand -hex 32",
      );
    }
    if (token.length < MIN_TOKEN_LENGTH) {
      throw bad(
        `a token needs ${MIN_TOKEN_LENGTH} characters; make one with: openssl rand -hex 32`,
      );
    }
    tokens.push({ name, token });
  });
  if (tokens.length === 0 && !mayBeNone) {
    const why = "it contains no token; write one a line, for example from: openssl rand -hex 32";
    throw new MeshError("INVALID_ARGUMENT", `cannot use ${from}: ${why}`);
  }
  if (tokens.length > MAX_TOKENS) {
    throw new MeshError("INVALID_ARGUMENT", `cannot use ${from}: more than ${MAX_TOKENS} tokens`);
  }
  return tokens;
}

/** The accepted tokens, stored only as digests. */
export class TokenList implements BearerTokens {
  /** Tokens are hashed so that they can be compared in constant time. The salt defeats precomputed hashes. */
  readonly #salt = randomBytes(16);
  readonly #accepted: readonly { readonly name: string; readonly digest: Buffer }[];

  constructor(tokens: readonly NamedToken[]) {
    this.#accepted = tokens.map(({ name, token }) => ({ name, digest: this.#digest(token) }));
  }

  nameOf(token: string): string | undefined {
    const digest = this.#digest(token);
    let found: string | undefined;
    // Compares with every token, so that the time does not reveal the position of a match.
    for (const { name, digest: other } of this.#accepted) {
      if (timingSafeEqual(digest, other)) found ??= name;
    }
    return found;
  }

  onChange(): void {}

  #digest(token: string): Buffer {
    return createHash("sha256").update(this.#salt).update(token).digest();
  }
}
