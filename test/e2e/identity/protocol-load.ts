/** Echo servers and load generators for each protocol that agents proxy. */
import { once } from "node:events";
import { createServer, Agent as HttpAgent, request } from "node:http";
import { connect as connectHttp2, createServer as createHttp2Server } from "node:http2";
import { type AddressInfo, connect, createServer as createTcpServer, type Server } from "node:net";
import { text } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";
import { Client, credentials, Server as GrpcServer, ServerCredentials } from "@grpc/grpc-js";
import { WebSocket, WebSocketServer } from "ws";
import type { Stage } from "../harness/stage.ts";

export const PROTOCOLS = ["http1", "http2", "grpc", "websocket", "tcp"] as const;
export type Protocol = (typeof PROTOCOLS)[number];

/** Maps each test service to its protocol. WebSockets use the HTTP/1.1 service. */
export const ECHO_SERVICE_PROTOCOLS = {
  pages: "http1",
  frames: "http2",
  calls: "grpc",
  bytes: "tcp",
} as const;

const TIMEOUT_MS = 20_000;

/** How often callers reopen a tunnel, like a database pool, because a tunnel closes when its certificate expires. */
const TUNNEL_LIFE_MS = 1_000;

const same = (bytes: Buffer) => bytes;
export const ECHO_GRPC_METHOD = {
  path: "/test.Echo/Say",
  requestStream: false,
  responseStream: false,
  requestSerialize: same,
  requestDeserialize: same,
  responseSerialize: same,
  responseDeserialize: same,
};

/** Starts an echo server per service. @param seen called with each received text @returns the servers' ports */
export async function startEchoServers(stage: Stage, seen: (word: string) => void) {
  const echoed = <T>(word: T) => {
    seen(String(word));
    return word;
  };
  const pages = createServer(({ url = "" }, response) => response.end(echoed(url.slice(1))));
  pages.keepAliveTimeout = 0;
  new WebSocketServer({ server: pages }).on("connection", (socket) =>
    socket.on("error", () => {}).on("message", (word) => socket.send(echoed(word))),
  );
  const frames = createHttp2Server(({ url }, response) => response.end(echoed(url.slice(1))));
  const grpc = new GrpcServer();
  grpc.addService(
    { say: ECHO_GRPC_METHOD },
    {
      say: (call: { request: Buffer }, reply: (error: null, word: Buffer) => void) =>
        reply(null, echoed(call.request)),
    },
  );
  const injector = grpc.createConnectionInjector(ServerCredentials.createInsecure());
  const calls = createTcpServer((socket) => injector.injectConnection(socket));
  const bytes = createTcpServer((socket) =>
    socket.on("error", () => {}).on("data", (word) => socket.write(echoed(word))),
  );
  stage.onClose(() => void grpc.forceShutdown());
  const open = async (server: Server) => {
    await once(server.listen(0, "127.0.0.1"), "listening");
    stage.onClose(() => void server.close());
    return (server.address() as AddressInfo).port;
  };
  return {
    pages: await open(pages),
    frames: await open(frames),
    calls: await open(calls),
    bytes: await open(bytes),
  };
}

export interface CallerPorts {
  readonly port: number;
  readonly tcpPort: number;
}

interface Caller {
  /** Sends `word`. @returns the echoed text */
  say(word: string): Promise<string>;
  close(): void;
}

const CALLERS: Record<Protocol, (at: CallerPorts) => Caller> = {
  http1({ port }) {
    const agent = new HttpAgent({ keepAlive: true });
    const options = {
      host: "127.0.0.1",
      port,
      agent,
      method: "POST",
      headers: { host: "pages.weir" },
    };
    return {
      say: async (word) =>
        text((await once(request({ ...options, path: `/${word}` }).end(), "response"))[0]),
      close: () => agent.destroy(),
    };
  },
  http2({ port }) {
    const session = connectHttp2(`http://127.0.0.1:${port}`).on("error", () => {});
    const head = { ":authority": "frames.weir", ":method": "POST" };
    return {
      say: (word) => text(session.request({ ...head, ":path": `/${word}` }).end()),
      close: () => session.destroy(),
    };
  },
  grpc({ port }) {
    const options = { "grpc.default_authority": "calls.weir", "grpc.use_local_subchannel_pool": 1 };
    const client = new Client(`127.0.0.1:${port}`, credentials.createInsecure(), options);
    return {
      say: (word) =>
        new Promise((resolve) =>
          client.makeUnaryRequest(
            ECHO_GRPC_METHOD.path,
            same,
            same,
            Buffer.from(word),
            (error, echo) => resolve(String(error ?? echo)),
          ),
        ),
      close: () => client.close(),
    };
  },
  websocket({ port }) {
    const socket = new WebSocket(`ws://127.0.0.1:${port}/`, { headers: { host: "pages.weir" } });
    const closed = new Promise<string>((resolve) =>
      socket.on("error", (error) => resolve(error.message)).on("close", () => resolve("closed")),
    );
    const opened = once(socket, "open");
    const echo = async (word: string) => {
      await opened;
      socket.send(word);
      return String((await once(socket, "message"))[0]);
    };
    opened.catch(() => {});
    return { say: (word) => Promise.race([echo(word), closed]), close: () => socket.close() };
  },
  tcp({ tcpPort }) {
    const socket = connect(tcpPort, "127.0.0.1");
    const closed = new Promise<string>((resolve) =>
      socket.on("error", (error) => resolve(error.message)).on("close", () => resolve("closed")),
    );
    const echo = async (word: string) => {
      socket.write(word);
      return String((await once(socket, "data"))[0]);
    };
    return { say: (word) => Promise.race([echo(word), closed]), close: () => socket.end() };
  },
};

/** Runs one caller per protocol. Each caller sends messages sequentially and checks their echoes. */
export class ProtocolLoad {
  readonly echoed: Record<string, number> = {};
  /** One line for each message that was not echoed. */
  readonly others: string[] = [];
  readonly #running: Promise<unknown>;
  #isStopped = false;

  /** @param name the prefix of each message */
  constructor(name: string, at: CallerPorts, pauseMs: number) {
    this.#running = Promise.all(
      PROTOCOLS.map((protocol) => this.#run(name, protocol, at, pauseMs)),
    );
  }

  get echoedCount(): number {
    return Object.values(this.echoed).reduce((sum, count) => sum + count, 0);
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    await this.#running;
  }

  async #run(name: string, protocol: Protocol, at: CallerPorts, pauseMs: number): Promise<void> {
    const lifeMs = protocol === "tcp" || protocol === "websocket" ? TUNNEL_LIFE_MS : Infinity;
    for (let count = 0; !this.#isStopped;) {
      const caller = CALLERS[protocol](at);
      const untilMs = performance.now() + lifeMs;
      for (let isWell = true; isWell && !this.#isStopped && performance.now() < untilMs;) {
        isWell = await this.#say(caller, protocol, `${name}-${++count}`);
        await sleep(pauseMs);
      }
      caller.close();
    }
  }

  async #say(caller: Caller, protocol: Protocol, word: string): Promise<boolean> {
    const patience = new AbortController();
    const late = sleep(TIMEOUT_MS, "no echo in time", patience).catch(String);
    const echo = await Promise.race([caller.say(word).catch(String), late]);
    patience.abort();
    if (echo === word) this.echoed[protocol] = (this.echoed[protocol] ?? 0) + 1;
    else this.others.push(`${new Date().toISOString()} ${protocol}: ${echo.slice(0, 300)}`);
    return echo === word;
  }
}
