import { unescape as percentDecoded } from "node:querystring";

/** Returns a URL's credentials as an Authorization header, and the secret strings to mask in output. */
export function basicAuthFromUrl({
  username,
  password,
}: URL): { authorization: string; secrets: string[] } | undefined {
  if (username === "" && password === "") return undefined;
  const [user, decoded] = [percentDecoded(username), percentDecoded(password)];
  const encoded = Buffer.from(`${user}:${decoded}`).toString("base64");
  return {
    authorization: `Basic ${encoded}`,
    secrets: [encoded, password || username, decoded || user],
  };
}
