import type { Log } from "../log/log.ts";
import type { Clock } from "../timing/clock.ts";
import type { BearerTokens, TokenGetter } from "./bearer-tokens.ts";
import { readSecretFile } from "./file-error.ts";
import { ReloadingFiles } from "./reloading-files.ts";
import { type NamedToken, parseTokens, TokenList } from "./token-list.ts";

/** Sources of tokens. A listener accepts the tokens of both. */
export interface TokenSettings {
  readonly tokenFile?: string | undefined;
  /** `TOKEN` or `NAME:TOKEN`, from an environment variable because all local users can see a command line. */
  readonly token?: string | undefined;
}

const VARIABLE = "WEIR_TOKEN";

/** A replaced token file takes effect within two seconds. */
export class TokenFiles implements BearerTokens {
  readonly #files: ReloadingFiles<TokenList>;

  /** @throws MeshError INVALID_ARGUMENT that names the file and the line, never a token. */
  constructor(settings: TokenSettings, clock: Clock, log: Log) {
    const { tokenFile } = settings;
    // After startup, a file with only comments revokes all tokens. An empty file is rejected: a full disk may have
    // truncated it.
    let mayBeNone = false;
    this.#files = new ReloadingFiles({
      paths: tokenFile === undefined ? [] : [tokenFile],
      read: () => new TokenList(readTokens(settings, mayBeNone)),
      clock,
      log,
    });
    mayBeNone = true;
    if (tokenFile !== undefined) this.#files.watch();
  }

  nameOf(token: string): string | undefined {
    return this.#files.value.nameOf(token);
  }

  onChange(listener: () => void): void {
    this.#files.onChange(listener);
  }

  /** @throws MeshError if the file is invalid; the last valid tokens stay in use. */
  reload(): void {
    this.#files.reload();
  }

  stop(): void {
    this.#files.stop();
  }
}

/**
 * Supplies a client's token: the first token in the token file, which is rechecked at each call. Without a file, the
 * token comes from the environment variable.
 */
export function createTokenGetter(settings: TokenSettings, clock: Clock, log: Log): TokenGetter {
  const { tokenFile, token } = settings;
  if (tokenFile === undefined && token === undefined) return () => undefined;
  const files = new ReloadingFiles({
    paths: tokenFile === undefined ? [] : [tokenFile],
    read: () => readClientToken(settings),
    clock,
    log,
  });
  return () => {
    files.check();
    return files.value;
  };
}

/** Reads the token that a client sends. A configured file takes precedence over the variable. */
export function readClientToken({ tokenFile, token }: TokenSettings): string | undefined {
  return readTokens(tokenFile === undefined ? { token } : { tokenFile })[0]?.token;
}

function readTokens({ tokenFile, token }: TokenSettings, mayBeNone = false): NamedToken[] {
  const fromFile =
    tokenFile === undefined ? [] : parseTokens(readSecretFile(tokenFile), tokenFile, mayBeNone);
  return token === undefined ? fromFile : [...fromFile, ...parseTokens(token, VARIABLE)];
}
