import { once } from "node:events";
import {
  type ClientHttp2Session,
  type ClientHttp2Stream,
  connect,
  createServer,
  type Http2ServerRequest,
  type Http2ServerResponse,
  type IncomingHttpHeaders,
  type OutgoingHttpHeaders,
  type ServerHttp2Session,
  type Settings,
} from "node:http2";
import type { AddressInfo } from "node:net";
import { onTestFinished } from "vitest";
import type { TestRequestOptions, TestResponse } from "./http-client.ts";

/** The session memory limit. High, because Node refuses streams on a connection that buffers long responses. */
const SESSION_MEGABYTES = 1_000;

/** Lets test programs send headers above the agent's size limit. */
const maxSendHeaderBlockLength = 200_000;

/** Runs a real HTTP/2 server without TLS until the test ends. @returns its port. */
export async function startHttp2Server(
  listener: (request: Http2ServerRequest, response: Http2ServerResponse) => void,
  settings: Settings = {},
): Promise<{ readonly port: number; readonly sessions: ReadonlySet<ServerHttp2Session> }> {
  const server = createServer(
    { maxSessionMemory: SESSION_MEGABYTES, maxSendHeaderBlockLength, settings },
    listener,
  );
  const sessions = new Set<ServerHttp2Session>();
  server.on("session", (session) => {
    sessions.add(session);
    session.on("close", () => sessions.delete(session));
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  onTestFinished(() => {
    for (const session of sessions) session.destroy();
    server.close();
  });
  return { port: (server.address() as AddressInfo).port, sessions };
}

/** Like `echo`, over HTTP/2. */
export function echoHttp2(request: Http2ServerRequest, response: Http2ServerResponse): void {
  const chunks: Buffer[] = [];
  request.on("data", (chunk: Buffer) => chunks.push(chunk));
  request.on("end", () => {
    const { method, url, headers, trailers } = request;
    const body = Buffer.concat(chunks).toString();
    response.end(JSON.stringify({ method, url, headers, trailers, body }));
  });
}

/** A response as an HTTP/2 client received it. */
export interface Http2TestResponse extends TestResponse {
  readonly headers: IncomingHttpHeaders;
  readonly trailers: IncomingHttpHeaders;
}

/** A client with one connection, closed when the test ends. */
export class Http2Client {
  readonly session: ClientHttp2Session;

  constructor({ url }: { readonly url: string }, settings: Settings = {}) {
    this.session = connect(url, { maxSendHeaderBlockLength, settings });
    this.session.on("error", () => undefined);
    onTestFinished(() => this.session.destroy());
  }

  start({ method = "GET", path = "/", headers }: TestRequestOptions = {}): ClientHttp2Stream {
    const head: OutgoingHttpHeaders = {
      ":method": method,
      ":path": path,
      ":authority": "orders.weir",
      ...headers,
    };
    return this.session.request(head, { endStream: false });
  }

  /** Sends a request. Rejects if the response is incomplete. */
  async ask(asked: TestRequestOptions = {}): Promise<Http2TestResponse> {
    const stream = this.start(asked);
    let trailers: IncomingHttpHeaders = {};
    stream.on("trailers", (received) => {
      trailers = received;
    });
    stream.end(asked.body);
    const [headers] = (await once(stream, "response")) as [IncomingHttpHeaders];
    const body = Buffer.concat(await stream.toArray()).toString();
    return { status: Number(headers[":status"]), headers, body, trailers };
  }
}
