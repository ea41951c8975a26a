/**
 * Runs well-behaved endpoints and a well-behaved client, which sends requests continuously and reports its highest
 * latency. It runs in its own process, so the fuzzer cannot delay it.
 */
import { connect, createServer as createHttp2Server, type ServerHttp2Stream } from "node:http2";
import type { AddressInfo } from "node:net";
import { setTimeout as delay } from "node:timers/promises";
import { startServer } from "../support/proxy/proxy.ts";

/** The state that the watcher program sends to its parent: its ports and its client's results. */
export interface GoodClientState {
  readonly http1Port: number;
  readonly http2Port: number;
  /** The number of open streams at the HTTP/2 endpoint. */
  readonly openStreams: number;
  readonly asked: number;
  readonly slowMsMax: number;
  readonly failures: readonly string[];
}

/** A command for the watcher program: start requests to a port, reset the highest latency, report state, or stop. */
export type GoodClientCommand = { readonly askAt: number } | "forget" | "tell" | "stop";

const PAUSE_MS = 2;
const LARGE = Buffer.alloc(200_000, "x");

let openStreams = 0;
const http2 = createHttp2Server();
http2.on("sessionError", () => {});
http2.on("stream", (stream: ServerHttp2Stream, headers) => {
  openStreams++;
  stream.on("close", () => openStreams--);
  stream.on("error", () => {});
  stream.respond({ ":status": 200 });
  stream.resume();
  stream.end(headers[":path"] === "/large" ? LARGE : "ok");
});
await new Promise<void>((resolve) => http2.listen(0, "127.0.0.1", resolve));
const http1 = await startServer((request, response) => {
  request.on("error", () => {}).resume();
  response.end(request.url === "/large" ? LARGE : "ok");
});

let asked = 0;
let slowMsMax = 0;
let isStopped = false;
const failures: string[] = [];

async function ask(port: number): Promise<void> {
  const client = connect(`http://127.0.0.1:${port}`);
  client.on("error", (error) => failures.push(String(error)));
  while (!isStopped) {
    const startMs = performance.now();
    const path = asked % 10 === 0 ? "/large" : "/small";
    const problem = await answer(
      client.request({ ":path": path, ":authority": "orders.weir" }),
      path,
    );
    if (problem !== "") failures.push(`${path}: ${problem}`);
    slowMsMax = Math.max(slowMsMax, performance.now() - startMs);
    asked++;
    await delay(PAUSE_MS);
  }
  client.close();
}

function answer(stream: ReturnType<ReturnType<typeof connect>["request"]>, path: string) {
  return new Promise<string>((resolve) => {
    let status = 0;
    let size = 0;
    stream.on("response", (headers) => (status = Number(headers[":status"])));
    stream.on("data", (piece: Buffer) => (size += piece.length));
    stream.on("error", (error) => resolve(String(error)));
    stream.on("close", () => {
      const isWhole = status === 200 && size === (path === "/large" ? LARGE.length : 2);
      resolve(isWhole ? "" : `status ${status} with ${size} bytes`);
    });
  });
}

function sendState(): void {
  const state: GoodClientState = {
    http1Port: http1.port,
    http2Port: (http2.address() as AddressInfo | null)?.port ?? 0,
    openStreams,
    asked,
    slowMsMax,
    failures,
  };
  process.send?.(state);
}

process.on("message", (order: GoodClientCommand) => {
  if (order === "stop") isStopped = true;
  else if (order === "forget") slowMsMax = 0;
  else if (order !== "tell") void ask(order.askAt);
  sendState();
});
process.on("disconnect", () => process.exit());
sendState();
