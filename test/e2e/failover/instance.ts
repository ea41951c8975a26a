import { once } from "node:events";
import { createServer as createHttpServer } from "node:http";
import { createServer as createHttp2Server, type ServerHttp2Stream } from "node:http2";
import { createServer, type Server, type Socket } from "node:net";
import { freePort } from "../../support/harness/free-port.ts";
import type { Stage } from "../harness/stage.ts";
import type { CallerProtocol, InstanceFault } from "./scenarios.ts";

export interface InstanceSpec {
  readonly service: string;
  readonly name: string;
  readonly protocol: CallerProtocol;
  /** The instance's role. Default: `primary`. */
  readonly role?: "primary" | "backup" | "fallback";
  /** The delay before each response. Default: 0. */
  readonly delayMs?: number;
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

  static async start(stage: Stage, spec: InstanceSpec): Promise<FaultableInstance> {
    const instance = new FaultableInstance(spec, await freePort());
    await instance.recover();
    stage.onClose(() => void instance.fail("refuses"));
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

  #handle(peerPort: number | undefined, respond: (isError: boolean) => void): void {
    const { delayMs = 0 } = this.spec;
    const socket =
      this.#fault && [...this.#sockets].find(({ remotePort }) => remotePort === peerPort);
    if (this.#fault === "hangs") this.#freeze(socket);
    else if (this.#fault === "resets") socket?.resetAndDestroy();
    else if (delayMs === 0) respond(this.#fault === "500");
    else setTimeout(respond, delayMs, false);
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
      this.#handle(request.resume().socket.remotePort, (isError) =>
        response.writeHead(isError ? 500 : 200).end(this.spec.name),
      ),
    );
  }

  #grpc(): Server {
    const text = Buffer.from(this.spec.name);
    const message = Buffer.concat([Buffer.of(0, 0, 0, 0, text.length), text]);
    const head = { "content-type": "application/grpc" };
    return createHttp2Server().on("stream", (stream: ServerHttp2Stream) => {
      stream.on("error", () => undefined).resume();
      this.#handle(stream.session?.socket.remotePort, (isError) => {
        if (stream.destroyed) return;
        if (isError) return stream.respond({ ...head, "grpc-status": "13" }, { endStream: true });
        stream.respond(head, { waitForTrailers: true });
        stream.once("wantTrailers", () => stream.sendTrailers({ "grpc-status": "0" }));
        stream.end(message);
      });
    });
  }

  #tcp(): Server {
    return createServer((socket) =>
      socket.on("data", () =>
        this.#handle(socket.remotePort, (isError) =>
          isError ? socket.end() : socket.write(this.spec.name),
        ),
      ),
    );
  }
}
