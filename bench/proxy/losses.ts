/** Counts calls and streams that break in a busy sidecar. None may. */
import type { Client } from "@grpc/grpc-js";
import { freePort } from "../../test/support/harness/free-port.ts";
import { pathOf, type Server, startProgram } from "../processes.ts";
import { echoClient, echoes, holdsStream } from "./echo-client.ts";
import { ghzRound } from "./ghz.ts";
import { type Figures, withProxies } from "./rounds.ts";
import type { RunningProxy } from "./subject.ts";
import { weirGrpc } from "./weir.ts";

const SERVERS = 2;

/** Several connections, as from several programs. */
const STREAM_CLIENTS = 10;
const STREAMS_EACH = 100;

const LARGE_BYTES = 10_000_000;

/** Large calls of one client run one after the other, because each message is buffered several times. */
const LARGE_CLIENTS = 4;
const LARGE_EACH = 5;

/** Longer than the default timeout of 15 s for an answer, which must not end streams. */
const LOAD_SECONDS = 20;

/** @returns numbers of failed large calls and of broken streams. */
export async function countLosses(say: (line: string) => void): Promise<Figures> {
  const servers: Server[] = [];
  try {
    for (let i = 0; i < SERVERS; i++) servers.push(await startEchoServer());
    const backends = servers.map(({ address }) => address);
    let figures: Figures = {};
    await withProxies([weirGrpc], backends, async (contestants) => {
      for (const { proxy } of contestants) figures = await countThrough(proxy, say);
    });
    return figures;
  } finally {
    await Promise.all(servers.map((server) => server.stop()));
  }
}

async function startEchoServer(): Promise<Server> {
  const address = `127.0.0.1:${await freePort()}`;
  return startProgram(
    "the echo server",
    [process.execPath, pathOf("proxy/echo-server.ts"), address],
    address,
  );
}

async function countThrough(proxy: RunningProxy, say: (line: string) => void): Promise<Figures> {
  const clients = Array.from({ length: STREAM_CLIENTS }, () => echoClient(proxy.address));
  const senders = Array.from({ length: LARGE_CLIENTS }, () => echoClient(proxy.address));
  const isOver = new AbortController();
  const streams = clients.flatMap((client) =>
    Array.from({ length: STREAMS_EACH }, () => holdsStream(client, isOver.signal)),
  );
  const [load, ...large] = await Promise.all([
    ghzRound(proxy, LOAD_SECONDS),
    ...senders.map(largeCalls),
  ]);
  isOver.abort();
  const lostStreams = (await Promise.all(streams)).filter((reason) => reason !== "");
  const lostLarge = large.flat().filter((reason) => reason !== "");
  for (const client of [...clients, ...senders]) client.close();
  say(`losses beside ${load.requestsPerSecond.toFixed(0)} calls/s`);
  for (const reason of new Set([...lostLarge, ...lostStreams])) say(`lost: ${reason}`);
  return { lost_large: lostLarge.length, lost_streams: lostStreams.length };
}

/** @returns each call's problem, or `""`. */
async function largeCalls(client: Client): Promise<string[]> {
  const message = Buffer.alloc(LARGE_BYTES, "0123456789");
  const reasons: string[] = [];
  for (let i = 0; i < LARGE_EACH; i++) reasons.push(await echoes(client, message));
  return reasons;
}
