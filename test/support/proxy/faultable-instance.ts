import { once } from "node:events";
import { createServer as createHttpServer } from "node:http";
import { createServer as createHttp2Server, type ServerHttp2Stream } from "node:http2";
import { createServer, type Server, type Socket } from "node:net";
import { Fixture } from "../harness/fixture.ts";
import { freePort } from "../harness/free-port.ts";

/** Injectable faults. TCP has no status codes, so for `500` a TCP instance closes the connection without a reply. */
export const INSTANCE_FAULTS = ["refuses", "resets", "hangs", "500"] as const;

export type InstanceFault = (typeof INSTANCE_FAULTS)[number];

/** The gRPC equivalents of the HTTP error statuses: PERMISSION_DENIED and INTERNAL. */
const GRPC_STATUSES = { 403: "7", 500: "13" } as const;

export type InstanceStatus = 200 | keyof typeof GRPC_STATUSES;

/** Both fields are absent for TCP. */
export interface InstanceRequest {
  readonly path?: string | undefined;
  readonly authorization?: string | undefined;
}

export interface InstanceSpec {
  readonly service: string;
  readonly name: string;
  readonly protocol: "http1" | "grpc" | "tcp";
  /** The instance's role. Default: `primary`. */
  readonly role?: "primary" | "backup" | "fallback";
  /** The delay before each response. Default: 0. */
  readonly delayMs?: number;
  /** The delay before a gRPC instance begins the HTTP/2 handshake. Default: none. */
  readonly handshakeDelayMs?: number;
  /** Decides the status of each response while no fault is injected. Default: 200. */
  readonly statusFor?: (request: InstanceRequest) => Promise<InstanceStatus>;
}

/** An in-process server that responds with its name, and supports fault injection. */
export class FaultableInstance {
  readonly spec: InstanceSpec;
  readonly port: number;
  readonly #server: Server;
  readonly #sockets = new Set<Socket>();
  /** Sockets that are held half-open, as a suspended process would leave them. */
  readonly #frozen: Socket[] = [];
  #fault: InstanceFault | undefined;

  private constructor(spec: InstanceSpec, port: number) {
    this.spec = spec;
    this.port = port;
    const servers = {
      http1: () => this.#http(),
      grpc: () => this.#grpc(),
      tcp: () => this.#tcp(),
    };
    this.#server = servers[spec.protocol]().on("connection", (socket: Socket) => {
      this.#sockets.add(socket);
      socket.on("error", () => undefined).once("close", () => this.#sockets.delete(socket));
    });
  }

  static async start(spec: InstanceSpec): Promise<FaultableInstance> {
    const instance = new FaultableInstance(spec, await freePort());
    await instance.recover();
    Fixture.current.defer(() => void instance.fail("refuses"));
    return instance;
  }

  fail(fault: InstanceFault): void {
    this.#fault = fault;
    if (fault !== "refuses") return;
    this.#server.close();
    for (const socket of this.#sockets) socket.destroy();
  }

  async recover(): Promise<void> {
    for (const socket of this.#frozen.splice(0)) socket.destroy();
    this.#fault = undefined;
    if (!this.#server.listening)
      await once(this.#server.listen(this.port, "127.0.0.1"), "listening");
  }

  #handle(
    peerPort: number | undefined,
    request: InstanceRequest,
    respond: (status: InstanceStatus) => void,
  ): void {
    const { delayMs = 0, statusFor } = this.spec;
    const socket =
      this.#fault && [...this.#sockets].find(({ remotePort }) => remotePort === peerPort);
    if (this.#fault === "hangs") this.#freeze(socket);
    else if (this.#fault === "resets") socket?.resetAndDestroy();
    else if (this.#fault === "500") respond(500);
    else if (statusFor !== undefined) void statusFor(request).then(respond);
    else if (delayMs === 0) respond(200);
    else setTimeout(respond, delayMs, 200);
  }

  /**
   * Keeps a socket open after the peer closes. Skipped for gRPC, because node:http2 owns the socket, and clients cancel
   * single streams.
   */
  #freeze(socket: Socket | undefined): void {
    if (socket === undefined || this.spec.protocol === "grpc") return;
    socket.allowHalfOpen = true;
    this.#frozen.push(socket.removeAllListeners("end"));
  }

  #http(): Server {
    return createHttpServer((request, response) =>
      this.#handle(
        request.resume().socket.remotePort,
        { path: request.url, authorization: request.headers.authorization },
        (status) => response.writeHead(status).end(this.spec.name),
      ),
    );
  }

  #grpc(): Server {
    const text = Buffer.from(this.spec.name);
    const message = Buffer.concat([Buffer.of(0, 0, 0, 0, text.length), text]);
    const head = { "content-type": "application/grpc" };
    const server = createHttp2Server().on("stream", (stream: ServerHttp2Stream, headers) => {
      stream.on("error", () => undefined).resume();
      const request = { path: headers[":path"], authorization: headers.authorization };
      this.#handle(stream.session?.socket.remotePort, request, (status) => {
        if (stream.destroyed) return;
        if (status !== 200)
          return stream.respond(
            { ...head, "grpc-status": GRPC_STATUSES[status] },
            { endStream: true },
          );
        stream.respond(head, { waitForTrailers: true });
        stream.once("wantTrailers", () => stream.sendTrailers({ "grpc-status": "0" }));
        stream.end(message);
      });
    });
    const { handshakeDelayMs } = this.spec;
    if (handshakeDelayMs === undefined) return server;
    return createServer((socket) =>
      setTimeout(() => socket.destroyed || server.emit("connection", socket), handshakeDelayMs),
    );
  }

  #tcp(): Server {
    return createServer((socket) =>
      socket.on("data", () =>
        this.#handle(socket.remotePort, {}, (status) =>
          status === 200 ? socket.write(this.spec.name) : socket.end(),
        ),
      ),
    );
  }
}
