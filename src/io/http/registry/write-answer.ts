import type { Socket } from "node:net";
import type { HttpAnswer } from "../../../ports/http-answer.ts";
import { STATUS_CODES } from "../../node-http.ts";
import { encodeAnswer } from "../encoded-answer.ts";

/**
 * Writes a response with one system call. Its content is not copied, because many clients get the same list.
 * @param moreLines header lines, each with CRLF
 */
export function writeAnswer(
  socket: Socket,
  answer: HttpAnswer,
  isHead: boolean,
  moreLines: string,
): void {
  const { fields, content } = encodeAnswer(answer, isHead);
  let head = `HTTP/1.1 ${answer.status} ${STATUS_CODES[answer.status] ?? ""}\r\n`;
  for (const name in fields) head += `${name}: ${fields[name]}\r\n`;
  head += `${dateLine()}${moreLines}\r\n`;
  if (content.length === 0) {
    socket.write(head, "latin1");
    return;
  }
  socket.cork();
  socket.write(head, "latin1");
  socket.write(content);
  socket.uncork();
}

let date = { second: 0, line: "" };

/** Source: RFC 9110, 6.6.1. */
function dateLine(): string {
  const second = Math.floor(Date.now() / 1_000);
  if (second !== date.second) date = { second, line: `date: ${new Date().toUTCString()}\r\n` };
  return date.line;
}
