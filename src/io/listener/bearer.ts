import type { BearerTokens } from "../../ports/bearer-tokens.ts";
import type { TokenHolder } from "../shown-tokens.ts";

const BEARER = /^Bearer +([^ ]+)$/i;
const BASIC = /^Basic +([A-Za-z0-9+/]+=*)$/i;

/** For `WWW-Authenticate`. Source: RFC 6750, 3. */
export const BEARER_CHALLENGE = 'Bearer realm="weir"';

/** For `Proxy-Authenticate`. Clients send the user and password of `http_proxy` as Basic. */
export const PROXY_CHALLENGE = 'Bearer realm="weir", Basic realm="weir"';

/** @returns the accepted token in `Authorization`; `undefined` without one. */
export function tokenHolder(
  header: string | undefined,
  tokens: BearerTokens,
): TokenHolder | undefined {
  return holderOf(BEARER.exec(header ?? "")?.[1], tokens);
}

/**
 * @returns the accepted token in `Proxy-Authorization`, as Bearer or as the password of Basic, which clients send for
 *   `http_proxy=http://weir:TOKEN@127.0.0.1:15001`; `undefined` without one.
 */
export function proxyTokenHolder(header: string, tokens: BearerTokens): TokenHolder | undefined {
  const basic = BASIC.exec(header)?.[1];
  if (basic === undefined) return tokenHolder(header, tokens);
  const pair = Buffer.from(basic, "base64").toString("utf8");
  return holderOf(pair.slice(pair.indexOf(":") + 1), tokens);
}

/** @returns `undefined` unless the token is accepted. */
export function holderOf(token: string | undefined, tokens: BearerTokens): TokenHolder | undefined {
  const name = token === undefined ? undefined : tokens.nameOf(token);
  return token === undefined || name === undefined ? undefined : { token, name };
}
