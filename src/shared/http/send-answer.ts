import type { ServerResponse } from "node:http";
import { textInSlices } from "../timing/in-slices.ts";
import { encodeAnswer, RESPONSE_PART_BYTES } from "./encoded-answer.ts";
import { type HttpAnswer, StreamedText } from "./http-answer.ts";
import { errorToHttpAnswer } from "./http-caller.ts";
import { jsonPieces } from "./json-text.ts";

/**
 * Sends a response of an admin port. A long body is made in slices, and the work ends when the client disconnects.
 * Never rejects.
 */
export async function sendAnswer(response: ServerResponse, answer: HttpAnswer): Promise<void> {
  const { body } = answer;
  try {
    if (typeof body === "string" || Buffer.isBuffer(body)) await sendWhole(response, answer);
    else if (!(body instanceof StreamedText))
      await collectAndSend(response, answer, jsonPieces(body));
    // HTTP/1.0 has no chunks, so only a declared length can reveal a page that was cut off.
    else if (response.req.httpVersion === "1.0")
      await collectAndSend(response, answer, body.pieces);
    else await stream(response, answer, body.pieces);
  } catch (error) {
    const failure = errorToHttpAnswer(error);
    // Without the last chunk, the client cannot mistake the beginning of a page for all of it.
    if (response.headersSent) response.destroy();
    else await sendWhole(response, failure);
  }
}

/** Writes the body in parts, so that the timeout restarts whenever the client has read a part. */
async function sendWhole(response: ServerResponse, answer: HttpAnswer): Promise<void> {
  const { fields, content } = encodeAnswer(answer, response.req.method === "HEAD");
  response.writeHead(answer.status, fields);
  let rest = content;
  for (; rest.length > RESPONSE_PART_BYTES; rest = rest.subarray(RESPONSE_PART_BYTES))
    if (!(await write(response, rest.subarray(0, RESPONSE_PART_BYTES)))) return;
  response.end(rest.length === 0 ? undefined : rest);
}

async function collectAndSend(
  response: ServerResponse,
  answer: HttpAnswer,
  pieces: Iterable<string>,
): Promise<void> {
  const parts: Buffer[] = [];
  for await (const { text } of textInSlices(pieces)) {
    if (response.destroyed) return;
    parts.push(Buffer.from(text));
  }
  await sendWhole(response, { ...answer, body: Buffer.concat(parts) });
}

async function stream(
  response: ServerResponse,
  answer: HttpAnswer,
  pieces: Iterable<string>,
): Promise<void> {
  for await (const { text, isLast } of textInSlices(pieces)) {
    if (!response.headersSent) {
      if (isLast) return sendWhole(response, { ...answer, body: text });
      const { "content-length": _, ...fields } = encodeAnswer({ ...answer, body: "" }, true).fields;
      response.writeHead(answer.status, fields);
    }
    if (response.req.method === "HEAD") break;
    if (!(await write(response, text))) return;
  }
  response.end();
}

/** Resolves when the system has accepted the part. @returns false if the connection has failed */
function write(response: ServerResponse, part: string | Buffer): Promise<boolean> {
  return new Promise((resolve) => response.write(part, (error) => resolve(!error)));
}
