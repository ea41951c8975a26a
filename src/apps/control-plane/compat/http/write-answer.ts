import type { Socket } from "node:net";
import { encodeAnswer, RESPONSE_PART_BYTES } from "../../../../shared/http/encoded-answer.ts";
import type { HttpAnswer } from "../../../../shared/http/http-answer.ts";
import { STATUS_CODES } from "../../../../shared/http/node-http.ts";

/**
 * Writes a response's head and first body part in one system call, without copying: many clients share a body.
 * @param moreLines additional header lines, each with CRLF
 * @returns the unwritten rest of the body, for `writeBodyPart`
 */
export function writeHttpResponse(
  socket: Socket,
  answer: HttpAnswer,
  isHead: boolean,
  moreLines: string,
): Buffer | undefined {
  const { fields, content } = encodeAnswer(answer, isHead);
  let head = `HTTP/1.1 ${answer.status} ${STATUS_CODES[answer.status] ?? ""}\r\n`;
  for (const name in fields) head += `${name}: ${fields[name]}\r\n`;
  head += `${dateLine()}${moreLines}\r\n`;
  if (content.length === 0) {
    socket.write(head, "latin1");
    return undefined;
  }
  socket.cork();
  socket.write(head, "latin1");
  const rest = writeBodyPart(socket, content);
  socket.uncork();
  return rest;
}

/** Writes the next part of a response body. @returns the unwritten rest, or `undefined` after the last part */
export function writeBodyPart(socket: Socket, content: Buffer): Buffer | undefined {
  const isLast = content.length <= RESPONSE_PART_BYTES;
  socket.write(isLast ? content : content.subarray(0, RESPONSE_PART_BYTES));
  return isLast ? undefined : content.subarray(RESPONSE_PART_BYTES);
}

let date = { second: 0, line: "" };

/** Source: RFC 9110, 6.6.1. */
function dateLine(): string {
  const second = Math.floor(Date.now() / 1_000);
  if (second !== date.second) date = { second, line: `date: ${new Date().toUTCString()}\r\n` };
  return date.line;
}
