import { connect, type Socket } from "node:net";
import { setTimeout as delay } from "node:timers/promises";
import { CLIENT_PREFACE } from "../../src/proxy/http2/frames.ts";
import type { Random } from "../../src/shared/core/random.ts";
import {
  type Http2Frame,
  type RequestToRecord,
  recordRequestFrames,
} from "../support/proxy/http2-frames.ts";
import { mutatedFrames, pick } from "./http2-mutations.ts";

const TO_ORDERS = { ":authority": "orders.weir" };

const REQUESTS: readonly RequestToRecord[] = [
  { headers: { ...TO_ORDERS, ":path": "/small" } },
  { headers: { ...TO_ORDERS, ":path": "/large" } },
  { headers: { ...TO_ORDERS, ":path": "/", ":method": "POST" }, body: "x".repeat(20_000) },
  {
    headers: { ...TO_ORDERS, ":path": "/", ":method": "POST", "content-length": 5 },
    body: "hello",
  },
  { headers: { ...TO_ORDERS, ":path": "/", ":method": "HEAD", cookie: ["a=1", "b=2"] } },
  {
    headers: {
      ...TO_ORDERS,
      ":path": "/calls.Service/Call",
      ":method": "POST",
      "content-type": "application/grpc",
      "grpc-timeout": "100m",
      te: "trailers",
    },
    body: "\0\0\0\0\0",
  },
  { headers: { ":authority": "nobody.weir.example", ":path": "/" } },
];

/** Records the frames of each sample request on a new connection, so that each can be replayed independently. */
export async function recordSampleRequests(): Promise<Http2Frame[][]> {
  const all: Http2Frame[][] = [];
  for (const request of REQUESTS) all.push(await recordRequestFrames([request]));
  return all;
}

/** Each round writes several cases, so that the agent, not the fuzzer's loop, is kept busy. */
const CASES_A_ROUND = 8;

/** The pause between rounds, which leaves CPU time for other processes. */
const PAUSE_MS = 10;

/** The fraction of connections on which the client does not read at first. */
const NON_READING_SHARE = 0.1;

/** A client that violates the HTTP/2 protocol, and reconnects whenever its connection closes. */
export class FuzzClient {
  cases = 0;
  readonly #port: number;
  readonly #recorded: readonly Http2Frame[][];
  readonly #random: Random;
  #socket: Socket | undefined;
  #nextId = 1;

  constructor(port: number, recorded: readonly Http2Frame[][], random: Random) {
    this.#port = port;
    this.#recorded = recorded;
    this.#random = random;
  }

  /** Sends one batch of mutated requests. */
  async round(): Promise<void> {
    const socket = this.#open();
    const pieces: Buffer[] = [];
    for (let i = 0; i < CASES_A_ROUND; i++) {
      const valid = pick(this.#recorded, this.#random) ?? [];
      pieces.push(mutatedFrames(valid, this.#nextId, this.#random));
      this.#nextId += 2;
      this.cases++;
    }
    if (socket.writableLength < 1_000_000) socket.write(Buffer.concat(pieces));
    if (this.#random() < 0.02) socket.destroy();
    else if (this.#random() < 0.01) socket.end();
    else if (this.#random() < 0.1) socket.resume();
    await delay(PAUSE_MS);
  }

  close(): void {
    this.#socket?.destroy();
  }

  #open(): Socket {
    if (this.#socket !== undefined && !this.#socket.destroyed && this.#socket.writable)
      return this.#socket;
    this.#socket?.destroy();
    const socket = connect(this.#port, "127.0.0.1");
    socket.on("error", () => {});
    socket.write(CLIENT_PREFACE);
    if (this.#random() >= NON_READING_SHARE) socket.resume();
    this.#socket = socket;
    this.#nextId = 1;
    return socket;
  }
}
