import type { HttpAnswer } from "../../ports/http-answer.ts";
import { BEARER_CHALLENGE } from "../listener/credentials.ts";

/** Timeout for a client that stops reading: its response would stay in memory. */
export const UNREAD_MS = 30_000;

/** Long responses are written in such parts, because a socket does not tell how much of one write its client has taken. */
export const PART_BYTES = 256 * 1_024;

const NOTHING = Buffer.alloc(0);

export interface EncodedAnswer {
  /** By names in lower case; without those about the connection. */
  readonly fields: Readonly<Record<string, string | number>>;
  readonly content: Buffer;
}

/** @param isHead the answer to HEAD has the fields of that to GET, and no content */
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
  return Buffer.from(typeof body === "string" ? body : `${JSON.stringify(body, jsonValue, 2)}\n`);
}

/** JSON knows neither Maps nor 64-bit numbers. */
function jsonValue(_key: string, value: unknown): unknown {
  if (value instanceof Map) return Object.fromEntries(value);
  return typeof value === "bigint" ? value.toString() : value;
}
