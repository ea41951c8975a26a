/** A server and a caller for each protocol that agents proxy. Both exchange single words. */
import { type EventEmitter, once } from "node:events";
import { Agent, createServer, type IncomingHttpHeaders, request } from "node:http";
import { connect as connectHttp2, createServer as createHttp2Server } from "node:http2";
import { connect, createServer as createTcpServer, type Server } from "node:net";
import { text } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";
import { Client, credentials, Server as GrpcServer, ServerCredentials } from "@grpc/grpc-js";
import { WebSocket, WebSocketServer } from "ws";
import { serveLocally } from "../../support/harness/local-server.ts";
import type { Stage } from "./stage.ts";

export const PROTOCOLS = ["http1", "http2", "grpc", "websocket", "tcp"] as const;
export type Protocol = (typeof PROTOCOLS)[number];

const TIMEOUT_MS = 20_000;

const toBytes = (word: string): Buffer => Buffer.from(word);
const ignore = (): void => undefined;

const GRPC_METHOD = {
  path: "/test.Echo/Say",
  requestStream: false,
  responseStream: false,
  requestSerialize: toBytes,
  requestDeserialize: String,
  responseSerialize: toBytes,
  responseDeserialize: String,
};

/** @param headers those of an HTTP request, whose path is the word */
type Reply = (word: string, headers?: IncomingHttpHeaders) => string;

/** An HTTP/1.1 server also accepts WebSockets. */
const SERVERS = {
  http1(reply: Reply): Server {
    const server = createServer(({ url = "", headers }, response) =>
      response.end(reply(url.slice(1), headers)),
    );
    server.keepAliveTimeout = 0;
    new WebSocketServer({ server }).on("connection", (socket) =>
      socket.on("error", ignore).on("message", (word) => socket.send(reply(String(word)))),
    );
    return server;
  },
  http2: (reply: Reply): Server =>
    createHttp2Server(({ url, headers }, response) => response.end(reply(url.slice(1), headers))),
  grpc(reply: Reply, stage: Stage): Server {
    const grpc = new GrpcServer();
    const say = (call: { request: string }, done: (error: null, word: string) => void): void =>
      done(null, reply(call.request));
    grpc.addService({ say: GRPC_METHOD }, { say });
    stage.onClose(() => void grpc.forceShutdown());
    const injector = grpc.createConnectionInjector(ServerCredentials.createInsecure());
    return createTcpServer((socket) => injector.injectConnection(socket.on("error", ignore)));
  },
  tcp: (reply: Reply): Server =>
    createTcpServer((socket) =>
      socket.on("error", ignore).on("data", (word) => socket.write(reply(String(word)))),
    ),
};

export type ServerProtocol = keyof typeof SERVERS;

/** @returns the server's port on loopback */
export async function startWordServer(
  stage: Stage,
  protocol: ServerProtocol,
  reply: Reply,
): Promise<number> {
  return (await serveLocally(SERVERS[protocol](reply, stage))).port;
}

/** One way to call a service. */
export interface CallTarget {
  readonly protocol: Protocol;
  readonly host: string;
  readonly port: number;
  readonly authority: string;
}

export interface WordCaller {
  say(word: string): Promise<string>;
  /** @param isGraceful whether a tunnel gets its protocol's closing handshake */
  close(isGraceful: boolean): void;
}

/** Whether all of a caller's words use one connection, which it does not reopen. */
export function isTunnel(protocol: Protocol): boolean {
  return protocol === "tcp" || protocol === "websocket";
}

/** Returns a caller whose `say` resolves with the reply, or with the reason why there is none. */
export function openCaller(target: CallTarget): WordCaller {
  const caller = CALLERS[target.protocol](target);
  const say = (word: string): Promise<string> => {
    const patience = new AbortController();
    const late = sleep(TIMEOUT_MS, "no answer in time", patience).catch(String);
    return Promise.race([caller.say(word).catch(String), late]).finally(() => patience.abort());
  };
  return { ...caller, say };
}

const CALLERS: Record<Protocol, (target: CallTarget) => WordCaller> = {
  http1({ host, port, authority }) {
    const agent = new Agent({ keepAlive: true });
    // A POST is never retried after it was sent, so no retry hides a failure.
    const options = { host, port, agent, method: "POST", headers: { host: authority } };
    return {
      say: async (word) =>
        text((await once(request({ ...options, path: `/${word}` }).end(), "response"))[0]),
      close: () => agent.destroy(),
    };
  },
  http2({ host, port, authority }) {
    const session = connectHttp2(`http://${host}:${port}`).on("error", ignore);
    const head = { ":authority": authority, ":method": "POST" };
    return {
      say: async (word) => text(session.request({ ...head, ":path": `/${word}` }).end()),
      close: () => session.destroy(),
    };
  },
  grpc({ host, port, authority }) {
    const client = new Client(`${host}:${port}`, credentials.createInsecure(), {
      "grpc.default_authority": authority,
      "grpc.use_local_subchannel_pool": 1,
      "grpc.enable_channelz": 0,
    });
    return {
      say: (word) =>
        new Promise((resolve) =>
          client.makeUnaryRequest(GRPC_METHOD.path, toBytes, String, word, (error, reply) =>
            resolve(String(error ?? reply)),
          ),
        ),
      close: () => client.close(),
    };
  },
  websocket({ host, port, authority }) {
    const socket = new WebSocket(`ws://${host}:${port}/`, { headers: { host: authority } });
    return {
      say: throughTunnel(socket, ["open", "message"], (word) => socket.send(word)),
      close: (isGraceful) => (isGraceful ? socket.close() : socket.terminate()),
    };
  },
  tcp({ host, port }) {
    const socket = connect(port, host);
    return {
      say: throughTunnel(socket, ["connect", "data"], (word) => socket.write(word)),
      close: (isGraceful) => void (isGraceful ? socket.end() : socket.destroy()),
    };
  },
};

function throughTunnel(
  socket: EventEmitter,
  [openEvent, replyEvent]: readonly [string, string],
  send: (word: string) => void,
): WordCaller["say"] {
  let answer: (reply: string) => void = ignore;
  let end: string | undefined;
  const ended = (why: unknown): void => {
    end ??= `closed: ${why}`;
    answer(end);
  };
  socket.on("error", ended).on("close", ended);
  socket.on(replyEvent, (reply: Buffer) => answer(String(reply)));
  const opened = once(socket, openEvent).catch(ended);
  return async (word) => {
    await opened;
    if (end !== undefined) return end;
    return new Promise((resolve) => {
      answer = resolve;
      send(word);
    });
  };
}
