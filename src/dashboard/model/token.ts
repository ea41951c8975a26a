const BEARER_PREFIX = "weir-bearer-1.";
const WHOLE_BEARER = /^weir-bearer-1\.[0-9a-f]{10}\.[\w-]{32}$/;

/** Removes what people copy together with a token: a header's name and scheme, quotes, and line breaks. */
export function cleanToken(typed: string): string {
  const bare = unquoted(unquoted(typed).replace(/^(authorization:\s*)?bearer\s+/i, ""));
  return bare.replaceAll(/\s/g, "");
}

function unquoted(text: string): string {
  return text.trim().replace(/^["'`“‘](.*)["'`”’]$/s, "$1");
}

/** Explains why no server can accept a token; `undefined` if the token is worth sending. */
export function whyNoToken(token: string): string | undefined {
  if (token === "") return "Enter a token.";
  // A browser refuses to send most other characters in a header.
  const [odd] = /[^!-~]/u.exec(token) ?? [];
  if (odd !== undefined)
    return `The token contains “${odd}”, which no token has. Copy the whole token again.`;
  if (token.startsWith("weir-join-"))
    return "This is a join token, with which a program joins the mesh. A browser needs a token that was created with `--bearer`.";
  const isBearer = token.startsWith(BEARER_PREFIX);
  return isBearer && !WHOLE_BEARER.test(token)
    ? "The token is cut off, or has extra characters. Copy the whole token again."
    : undefined;
}

/** Shortens a SPIFFE ID to the name that permissions use, such as `reader/alice`. */
export function shortIdentity(identity: string): string {
  return identity.replace(/^spiffe:\/\/[^/]+\//, "").replace(/^ns\/([^/]+)\/svc\//, "$1/");
}
