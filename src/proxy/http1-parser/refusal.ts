import type { ErrorPage } from "../../routing/core/error-pages.ts";
import {
  type HeaderList,
  headerLines,
  withDefaultHeaders,
} from "../../routing/core/message-changes.ts";
import { STATUS_CODES } from "../../shared/http/node-http.ts";
import type { ReasonFlag } from "../exchange.ts";

/** Limits the length of error messages, because they may quote client input. */
const MAX_MESSAGE_LENGTH = 1_000;

/** An error response from the agent itself, with a readable message and a machine-readable reason flag. */
export interface Refusal {
  readonly status: number;
  readonly reason: ReasonFlag;
  readonly message: string;
  /** Additional header lines, each with CRLF. */
  readonly moreFields?: string;
  /** Additional headers, as in `DirectResponse`. */
  readonly headers?: HeaderList;
  readonly body?: Uint8Array;
  /** A custom error page to send instead of `message`. */
  readonly page?: ErrorPage | undefined;
}

const NOT_CACHED: HeaderList = [["cache-control", "no-store"]];

const NOTHING = new Uint8Array();

/** Adds Date on a public port, where the gateway is the origin server of its own responses. Source: RFC 9110, 6.6.1. */
export function addDateIfPublic(refusal: Refusal, isPublic: boolean): Refusal {
  if (!isPublic) return refusal;
  const headers = withDefaultHeaders(refusal.headers ?? [], dateHeader());
  return { ...refusal, headers };
}

let date: { readonly second: number; readonly header: HeaderList } | undefined;

/** Formats the date once a second, so that rejections stay cheap. */
function dateHeader(): HeaderList {
  const second = Math.floor(Date.now() / 1_000);
  if (date?.second !== second)
    date = { second, header: [["date", new Date(second * 1_000).toUTCString()]] };
  return date.header;
}

/** Returns the headers and body of a response that the agent generates itself, for any HTTP version. */
export function refusalHeadersAndBody({
  status,
  reason,
  message,
  headers = [],
  body,
  page,
}: Refusal) {
  if (body !== undefined) {
    const hasNone = status === 204 || status === 304;
    const length: HeaderList = hasNone ? [] : [["content-length", String(body.length)]];
    return { headers: [...length, ...headers], body: hasNone ? NOTHING : body };
  }
  const text = Buffer.from(page?.text ?? `${message.slice(0, MAX_MESSAGE_LENGTH)}\n`);
  // The message may quote the request, so browsers must not interpret it as HTML.
  const own: HeaderList = [
    ["content-type", page?.contentType ?? "text/plain; charset=utf-8"],
    ["x-content-type-options", "nosniff"],
    ["x-weir-reason", reason],
    ["content-length", String(text.length)],
  ];
  return { headers: withDefaultHeaders(withDefaultHeaders(own, headers), NOT_CACHED), body: text };
}

/**
 * Encodes a refusal as an HTTP/1.1 response.
 * @param connectionLines the connection headers, with the empty line that ends the head.
 * @param isHead true for a HEAD request, which gets no body.
 */
export function encodeHttp1Refusal(
  refusal: Refusal,
  connectionLines: string,
  isHead: boolean,
): Buffer {
  const { status, moreFields = "" } = refusal;
  const { headers, body } = refusalHeadersAndBody(refusal);
  const head = `HTTP/1.1 ${status} ${STATUS_CODES[status] ?? ""}\r\n${headerLines(headers)}${moreFields}${connectionLines}`;
  const bytes = Buffer.from(head, "latin1");
  return isHead ? bytes : Buffer.concat([bytes, body]);
}
