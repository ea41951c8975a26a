import { BEARER_CHALLENGE } from "../listener/credentials.ts";
import type { HttpAnswer } from "./http-answer.ts";
import { jsonText } from "./json-text.ts";

/** The timeout for a client that stops reading, whose response would otherwise stay in memory. */
export const UNREAD_RESPONSE_TIMEOUT_MS = 30_000;

/** The part size for long responses. A socket does not report the progress of a single write. */
export const RESPONSE_PART_BYTES = 256 * 1_024;

const NOTHING = Buffer.alloc(0);

export interface EncodedAnswer {
  /** The headers by lower-case name, without connection headers. */
  readonly fields: Readonly<Record<string, string | number>>;
  readonly content: Buffer;
}

/** @param isHead true for a HEAD request, whose response has the headers of GET and no body */
export function encodeAnswer(
  { status, body, contentType, headers = {} }: HttpAnswer,
  isHead: boolean,
): EncodedAnswer {
  // 204 has no body, and no length. Source: RFC 9110, 8.6.
  if (status === 204) return { fields: headers, content: NOTHING };
  const usualType = typeof body === "string" ? "text/plain; charset=utf-8" : "application/json";
  const content = bytesOf(body);
  const fields: Record<string, string | number> = {
    "content-type": contentType ?? usualType,
    "content-length": content.length,
    "x-content-type-options": "nosniff",
  };
  Object.assign(fields, headers);
  if (status === 401) fields["www-authenticate"] = BEARER_CHALLENGE;
  return { fields, content: isHead ? NOTHING : content };
}

function bytesOf(body: unknown): Buffer {
  if (body === "") return NOTHING;
  if (Buffer.isBuffer(body)) return body;
  return Buffer.from(typeof body === "string" ? body : jsonText(body));
}
