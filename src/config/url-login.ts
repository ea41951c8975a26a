import { unescape as percentDecoded } from "node:querystring";

/** The credentials of a URL as a header, and the forms in which they must not be shown. */
export function loginOf({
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
