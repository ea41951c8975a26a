import { type ClientHttp2Session, connect, constants, type OutgoingHttpHeaders } from "node:http2";
import { type Clients, DEADLINE_MS } from "./clients.ts";

const CONNECTIONS = 16;

/** A request over HTTP/2. */
export interface Http2Request {
  readonly origin: string;
  readonly headers: OutgoingHttpHeaders;
  readonly body?: Buffer;
  /** Gives each request its own path, so that the server can reuse nothing that it has parsed. */
  readonly hasUniquePath?: boolean;
  /** Replaces the usual deadline, and is announced to the server. */
  readonly grpcDeadlineMs?: number;
}

/** A few HTTP/2 connections that each carry many requests at once, as gRPC channels and load balancers do. */
export class MultiplexedClients implements Clients {
  successes = 0;
  readonly #request: Http2Request;
  readonly #sessions: ClientHttp2Session[] = [];
  #sent = 0;

  constructor(request: Http2Request) {
    this.#request = request;
  }

  send(ended?: () => void): void {
    const { headers, body, grpcDeadlineMs, hasUniquePath } = this.#request;
    // gRPC libraries send the remaining time, which differs between calls.
    const timeout = grpcDeadlineMs && { "grpc-timeout": `${grpcDeadlineMs - (this.#sent % 3)}m` };
    const stream = this.#session(this.#sent++ % CONNECTIONS).request({
      ...headers,
      ...timeout,
      ...(hasUniquePath && { ":path": `/items/${this.#sent}` }),
      "x-request-id": this.#sent,
    });
    const deadline = setTimeout(
      () => stream.close(constants.NGHTTP2_CANCEL),
      grpcDeadlineMs ?? DEADLINE_MS,
    );
    stream.on("response", (response) => {
      // A gRPC call that fails has its status in the first headers.
      if (response[":status"] === 200 && !("grpc-status" in response)) this.successes++;
    });
    stream.on("error", () => undefined);
    stream.on("close", () => {
      clearTimeout(deadline);
      ended?.();
    });
    stream.resume().end(body);
  }

  close(): void {
    for (const session of this.#sessions) session.destroy();
  }

  #session(index: number): ClientHttp2Session {
    const known = this.#sessions[index];
    if (known !== undefined && !known.closed && !known.destroyed) return known;
    const session = connect(this.#request.origin, { rejectUnauthorized: false });
    this.#sessions[index] = session.on("error", () => undefined);
    return session;
  }
}
