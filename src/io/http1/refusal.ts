import type { ReasonFlag } from "../../ports/exchange.ts";
import { STATUS_CODES } from "../node-http.ts";

/** Limits messages, because parts of them come from the client. */
const MAX_MESSAGE_LENGTH = 1_000;

/** An error response from the agent itself: a message for people, a flag for programs. */
export interface Refusal {
  readonly status: number;
  readonly reason: ReasonFlag;
  readonly message: string;
  /** Additional header lines, each with CRLF. */
  readonly moreFields?: string;
}

/**
 * @param connectionLines headers about the connection, with the empty line that ends the head.
 * @param isHead a HEAD request gets no body.
 */
export function refusalBytes(refusal: Refusal, connectionLines: string, isHead: boolean): Buffer {
  const { status, reason, message, moreFields = "" } = refusal;
  const body = Buffer.from(`${message.slice(0, MAX_MESSAGE_LENGTH)}\n`);
  // The message may quote the request, so browsers must not interpret it as HTML.
  const head =
    `HTTP/1.1 ${status} ${STATUS_CODES[status] ?? ""}\r\n` +
    "content-type: text/plain; charset=utf-8\r\nx-content-type-options: nosniff\r\ncache-control: no-store\r\n" +
    `x-weir-reason: ${reason}\r\ncontent-length: ${body.length}\r\n${moreFields}${connectionLines}`;
  const bytes = Buffer.from(head, "latin1");
  return isHead ? bytes : Buffer.concat([bytes, body]);
}
