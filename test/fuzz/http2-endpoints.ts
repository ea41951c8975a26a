import { Agent, request as http1Request } from "node:http";
import { type ClientHttp2Session, connect } from "node:http2";
import { type AddressInfo, createServer, type Socket } from "node:net";
import { CLIENT_PREFACE, HEADERS } from "../../src/proxy/http2/frames.ts";
import type { Random } from "../../src/shared/core/random.ts";
import {
  type Http2Frame,
  parseFrames,
  recordResponseFrames,
} from "../support/proxy/http2-frames.ts";
import { mutatedFrames, pick } from "./http2-mutations.ts";

/** An endpoint that responds with mutated HTTP/2 frames. */
export interface RunningBadEndpoint {
  readonly port: number;
  /** The number of responses sent. */
  readonly answers: number;
  readonly close: () => void;
}

export async function startBadEndpoint(random: Random): Promise<RunningBadEndpoint> {
  const answers: Http2Frame[][] = [
    await recordResponseFrames({ ":status": 200, "content-length": 5 }, "hello"),
    await recordResponseFrames({ ":status": 200 }, "x".repeat(40_000), { "x-sum": "1" }),
    await recordResponseFrames({ ":status": 200, "content-type": "application/grpc" }, "", {
      "grpc-status": "0",
    }),
    await recordResponseFrames({ ":status": 503 }, ""),
  ];
  const endpoint = { port: 0, answers: 0, close: () => {} };
  const sockets = new Set<Socket>();
  const server = createServer((socket) => {
    sockets.add(socket);
    let isBegun = false;
    socket.on("error", () => {});
    socket.on("close", () => sockets.delete(socket));
    socket.on("data", (bytes: Buffer) => {
      // A frame split across two reads is missed. Its request gets no response, which is also a useful test case.
      const frames = parseFrames(isBegun ? bytes : bytes.subarray(CLIENT_PREFACE.length));
      isBegun = true;
      for (const { type, id } of frames) {
        if (type !== HEADERS || socket.destroyed) continue;
        socket.write(mutatedFrames(pick(answers, random) ?? [], id, random));
        endpoint.answers++;
      }
    });
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  endpoint.port = (server.address() as AddressInfo).port;
  endpoint.close = () => {
    server.close();
    for (const socket of sockets) socket.destroy();
  };
  return endpoint;
}

const ASKED_AT_ONCE = 8;

/** Keeps sending HTTP/1.1 and HTTP/2 requests to the misbehaving endpoints, and ignores the results. */
export function startRequestsToBadEndpoints(port: number): { stop(): void } {
  let isStopped = false;
  const agent = new Agent({ keepAlive: true });
  let client: ClientHttp2Session | undefined;
  const session = (): ClientHttp2Session => {
    if (client !== undefined && !client.closed && !client.destroyed) return client;
    client = connect(`http://127.0.0.1:${port}`).on("error", () => {});
    return client;
  };
  const again = () => {
    if (!isStopped) setImmediate(ask);
  };
  const ask = () => {
    const headers = { host: "orders.weir" };
    if (Math.random() < 0.5) {
      const request = http1Request({ port, headers, agent }, (response) => response.resume());
      request
        .on("error", () => {})
        .on("close", again)
        .end();
      return;
    }
    const stream = session().request({ ":authority": "orders.weir", ":path": "/" });
    stream
      .on("error", () => {})
      .on("close", again)
      .resume();
  };
  for (let i = 0; i < ASKED_AT_ONCE; i++) ask();
  return {
    stop() {
      isStopped = true;
      agent.destroy();
      client?.destroy();
    },
  };
}
