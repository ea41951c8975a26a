import type { IncomingMessage, ServerResponse } from "node:http";
import type { Socket } from "node:net";
import { UNREAD_RESPONSE_TIMEOUT_MS } from "./encoded-answer.ts";
import type { HttpAnswer } from "./http-answer.ts";
import { createServer } from "./node-http.ts";
import { sendAnswer } from "./send-answer.ts";

/** The time limit for receiving a request. Admin requests are small, so slower peers only tie up sockets. */
const REQUEST_TIMEOUT_MS = 5_000;

const MAX_HEAD_BYTES = 16 * 1_024;

const CLIENT_ERRORS: Readonly<Record<string, readonly [string, string]>> = {
  HPE_HEADER_OVERFLOW: [
    "431 Request Header Fields Too Large",
    `the head is longer than ${MAX_HEAD_BYTES} bytes`,
  ],
  ERR_HTTP_REQUEST_TIMEOUT: [
    "408 Request Timeout",
    `the request did not arrive within ${REQUEST_TIMEOUT_MS / 1_000} s`,
  ],
};

/** Produces the response to a request. Must not throw; a rejected promise means that the request was aborted. */
type AnswerTo = (
  request: IncomingMessage,
  response: ServerResponse,
) => HttpAnswer | Promise<HttpAnswer>;

/** Creates an HTTP server for already accepted connections. @param unreadMs the timeout if a client stops reading */
export function createAdminServer(
  answerTo: AnswerTo,
  unreadMs = UNREAD_RESPONSE_TIMEOUT_MS,
): { accept(socket: Socket): void; close(): void } {
  const limits = {
    requestTimeout: REQUEST_TIMEOUT_MS,
    maxHeaderSize: MAX_HEAD_BYTES,
    headersTimeout: REQUEST_TIMEOUT_MS,
    connectionsCheckingInterval: REQUEST_TIMEOUT_MS,
  };
  const server = createServer(limits, (request, response) => {
    const send = (ready: HttpAnswer): Promise<void> => {
      // When this timeout expires, Node closes the connection. The timeout does not apply to the next request.
      response.setTimeout(unreadMs);
      return sendAnswer(response, ready);
    };
    Promise.resolve(answerTo(request, response)).then(send, () => response.destroy());
  });
  // Node's default error response has no explanation in its body.
  server.on("clientError", (error: NodeJS.ErrnoException, socket) => {
    const [status, why] = CLIENT_ERRORS[error.code ?? ""] ?? [
      "400 Bad Request",
      "this is not an HTTP/1.1 request",
    ];
    if (socket.writable) socket.write(`HTTP/1.1 ${status}\r\nconnection: close\r\n\r\n${why}\n`);
    socket.destroy();
  });
  // Node only starts to enforce its timeouts at the `listening` event.
  server.emit("listening");
  return { accept: (socket) => server.emit("connection", socket), close: () => server.close() };
}
