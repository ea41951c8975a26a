import type { IncomingMessage, Server, ServerResponse } from "node:http";
import { createServer as createTlsServer } from "node:https";
import type { HttpAnswer } from "../../ports/http-answer.ts";
import type { ListenerSecurity } from "../../ports/listener-security.ts";
import { followCertificates, tlsOptions } from "../listener/tls-options.ts";
import { createServer } from "../node-http.ts";
import { encodeAnswer } from "./encoded-answer.ts";
import { PART_BYTES, UNREAD_MS } from "./http-port.ts";

/** Nothing that is read here takes longer; slower peers hold sockets for nothing. */
const REQUEST_TIMEOUT_MS = 5_000;

/** Must not throw; when it rejects, the request has broken off. */
type AnswerTo = (
  request: IncomingMessage,
  response: ServerResponse,
) => HttpAnswer | Promise<HttpAnswer>;

/**
 * Node's HTTP server, with TLS if there are certificates.
 * @param unreadMs how long a client may take nothing of its answer
 */
export function adminServer(
  { certificates }: ListenerSecurity,
  answerTo: AnswerTo,
  unreadMs = UNREAD_MS,
): Server {
  const listener = (request: IncomingMessage, response: ServerResponse): void => {
    const send = (ready: HttpAnswer): void => {
      const { fields, content } = encodeAnswer(ready, request.method === "HEAD");
      // Node closes the connection then. The next request on it starts without a limit.
      response.setTimeout(unreadMs);
      endInParts(response.writeHead(ready.status, fields), content);
    };
    const answer = answerTo(request, response);
    if (answer instanceof Promise) answer.then(send, () => response.destroy());
    else send(answer);
  };
  const limits = { requestTimeout: REQUEST_TIMEOUT_MS, headersTimeout: REQUEST_TIMEOUT_MS };
  if (certificates === undefined) return createServer(limits, listener);
  const server = createTlsServer({ ...limits, ...tlsOptions(certificates) }, listener);
  followCertificates(server, certificates);
  return server;
}

/** Each part that the client takes restarts the timeout. */
function endInParts(response: ServerResponse, content: Buffer): void {
  if (content.length <= PART_BYTES) {
    response.end(content.length === 0 ? undefined : content);
    return;
  }
  response.write(content.subarray(0, PART_BYTES), (error) => {
    if (!error) endInParts(response, content.subarray(PART_BYTES));
  });
}
