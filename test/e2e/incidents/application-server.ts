/** One instance of a drawn service. It speaks gRPC's wire format directly, which takes far less CPU time than a library. */
import { createServer as createHttpServer, type ServerResponse } from "node:http";
import { createServer as createHttp2Server, type ServerHttp2Stream } from "node:http2";
import { createServer as createTcpServer, type Server, type Socket } from "node:net";
import type { Writable } from "node:stream";
import { setTimeout as delay } from "node:timers/promises";
import {
  type Call,
  type CallRecord,
  EMPTY_MESSAGE,
  INSTANCE_HEADER,
  type InstanceOrder,
  type Method,
  pathOf,
  WORK_HEADER,
} from "./application-protocol.ts";

const METHODS: readonly Method[] = ["Browse", "Lookup", "Pay", "Missing", "Follow"];

/** Every request takes this long, so that a Route can set a timeout that is too short. */
const WORK_MS = 15;

/** The server ends a stream after this many messages, one a second, unless the client has left. */
const STREAM_MESSAGES = 15;

const HEALTH_PATH = "/grpc.health.v1.Health/Check";
const SERVING = Buffer.from([0, 0, 0, 0, 2, 8, 1]);

const STATUSES = {
  ok: { http: 200, grpc: 0 },
  missing: { http: 404, grpc: 5 },
  unknown: { http: 404, grpc: 12 },
  failed: { http: 500, grpc: 13 },
};

type Status = keyof typeof STATUSES;

export interface InstanceHost {
  call(call: Call): Promise<CallRecord>;
  spoiled(order: InstanceOrder, method: Method): void;
}

export class ApplicationInstance {
  order: InstanceOrder;
  readonly #host: InstanceHost;
  readonly #server: Server;
  readonly #sockets = new Set<Socket>();
  /** The fraction of a call that each dependency is owed. Unlike a random choice, this keeps rare calls regular. */
  readonly #credits: number[];

  constructor(order: InstanceOrder, host: InstanceHost) {
    this.order = order;
    this.#host = host;
    this.#credits = order.dependencies.map(() => Math.random());
    this.#server = this.#createServer().listen(order.port, "127.0.0.1");
    this.#server.on("connection", (socket) => {
      this.#sockets.add(socket.on("close", () => this.#sockets.delete(socket)));
    });
  }

  stop(): void {
    this.#server.close();
    for (const socket of this.#sockets) socket.destroy();
  }

  #createServer(): Server {
    if (this.order.protocol === "http1")
      return createHttpServer((request, response) => {
        void this.#serveHttp(request.resume().url ?? "", response);
      });
    if (this.order.protocol === "grpc")
      return createHttp2Server().on("stream", (stream: ServerHttp2Stream, headers) => {
        stream.on("error", () => undefined).resume();
        void this.#serveGrpc(headers[":path"] ?? "", stream);
      });
    return createTcpServer((socket) => {
      socket.on("error", () => undefined).on("data", () => socket.write(this.order.id));
    });
  }

  async #serveHttp(path: string, response: ServerResponse): Promise<void> {
    const { method, status, headers } = await this.#work(path);
    const isStream = method === "Follow" && status === "ok";
    const type = isStream ? "text/event-stream" : "text/plain";
    response.writeHead(STATUSES[status].http, { ...headers, "content-type": type });
    if (isStream) await follow(response, "data: news\n\n");
    response.end();
  }

  async #serveGrpc(path: string, stream: ServerHttp2Stream): Promise<void> {
    const isProbe = path === HEALTH_PATH;
    const { method, status, headers } = isProbe
      ? { method: undefined, status: "ok" as const, headers: {} }
      : await this.#work(path);
    if (stream.closed || stream.destroyed) return;
    const first = { ...headers, ":status": 200, "content-type": "application/grpc" };
    const last = { "grpc-status": STATUSES[status].grpc };
    if (status !== "ok") return stream.respond({ ...first, ...last }, { endStream: true });
    stream.respond(first, { waitForTrailers: true });
    stream.once("wantTrailers", () => stream.sendTrailers(last));
    if (method === "Follow") await follow(stream, EMPTY_MESSAGE);
    stream.end(isProbe ? SERVING : EMPTY_MESSAGE);
  }

  async #work(
    path: string,
  ): Promise<{ method: Method | undefined; status: Status; headers: Record<string, string> }> {
    const startedMs = performance.now();
    const method = METHODS.find((one) => path.startsWith(pathOf(this.order, one)));
    const status = method === undefined ? "unknown" : await this.#run(method);
    const workMs = (performance.now() - startedMs).toFixed(0);
    return { method, status, headers: { [INSTANCE_HEADER]: this.order.id, [WORK_HEADER]: workMs } };
  }

  async #run(method: Method): Promise<Status> {
    const { defect, dependencies } = this.order;
    const { failingShare = 0, delayMs = 0 } =
      (defect?.method ?? method) === method ? (defect ?? {}) : {};
    await delay(WORK_MS + delayMs);
    if (Math.random() < failingShare) {
      this.#host.spoiled(this.order, method);
      return "failed";
    }
    if (method !== "Browse") return method === "Missing" ? "missing" : "ok";
    const due = dependencies.filter(({ share }, index) => {
      const credit = (this.#credits[index] ?? 0) + share;
      this.#credits[index] = credit % 1;
      return credit >= 1;
    });
    const records = await Promise.all(due.map((call) => this.#host.call(call)));
    return records.every(({ result }) => result === "ok") ? "ok" : "failed";
  }
}

async function follow(stream: Writable, message: string | Buffer): Promise<void> {
  for (let sent = 0; sent < STREAM_MESSAGES && stream.writable && !stream.destroyed; sent++) {
    stream.write(message);
    await delay(1_000);
  }
}
