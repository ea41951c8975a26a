import { setImmediate } from "node:timers/promises";
import { BEARER_CHALLENGE } from "../listener/credentials.ts";
import type { HttpAnswer } from "./http-answer.ts";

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
  return Buffer.from(typeof body === "string" ? body : `${JSON.stringify(body, jsonValue, 2)}\n`);
}

/** The number of list items to encode per event loop turn: about 10 ms of work. */
const MEMBERS_A_TURN = 500;

/** Writes the JSON of a long list over several turns of the event loop. The list is the body, or one of its fields. */
export async function encodeLongListInSteps(answer: HttpAnswer): Promise<HttpAnswer> {
  const { body } = answer;
  if (typeof body !== "object" || body === null || Buffer.isBuffer(body)) return answer;
  const [key, list] = Array.isArray(body)
    ? [undefined, body]
    : (Object.entries(body).find(([, one]) => isLong(one)) ?? []);
  if (!isLong(list)) return answer;
  const mark = crypto.randomUUID();
  const frame = String(bytesOf(key === undefined ? [mark] : { ...body, [key]: [mark] }));
  const [head = "", tail = ""] = frame.split(`"${mark}"`);
  const pieces = [Buffer.from(head.trimEnd())];
  for (let at = 0; at < list.length; at += MEMBERS_A_TURN) {
    const members = JSON.stringify(list.slice(at, at + MEMBERS_A_TURN), jsonValue, 2).slice(1, -2);
    const indented = key === undefined ? members : members.replaceAll("\n", "\n  ");
    pieces.push(Buffer.from(at === 0 ? indented : `,${indented}`));
    await setImmediate();
  }
  return { ...answer, body: Buffer.concat([...pieces, Buffer.from(tail)]) };
}

function isLong(value: unknown): value is unknown[] {
  return Array.isArray(value) && value.length > MEMBERS_A_TURN;
}

/** A `JSON.stringify` replacer for Maps and bigints, which JSON does not support. */
function jsonValue(_key: string, value: unknown): unknown {
  if (value instanceof Map) return Object.fromEntries(value);
  return typeof value === "bigint" ? value.toString() : value;
}
