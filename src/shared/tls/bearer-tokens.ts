export interface BearerTokens {
  /**
   * Takes the same time for every invalid token, so that timing reveals nothing.
   *
   * @returns the name of the token's holder, `"token"` for one without a name; `undefined` for an invalid token.
   */
  nameOf(token: string): string | undefined;
  /** Calls `listener` whenever the tokens are replaced. There is no way to unsubscribe. */
  onChange(listener: () => void): void;
}

/** The token that a client presents; read for each call. @throws MeshError when its file cannot be used. */
export type TokenGetter = () => string | undefined;
