import { type ChildProcess, fork } from "node:child_process";
import { once } from "node:events";
import { fileURLToPath } from "node:url";
import type { Random } from "../../src/shared/core/random.ts";
import { waitUntil } from "../support/harness/wait-until.ts";
import type { AgentArguments, AgentState } from "./http2-agent-program.ts";
import { FuzzClient, recordSampleRequests } from "./http2-clients.ts";
import { startBadEndpoint, startRequestsToBadEndpoints } from "./http2-endpoints.ts";
import type { GoodClientCommand, GoodClientState } from "./http2-watcher-program.ts";

export interface Http2FuzzReport {
  cases: number;
  /** Counts agent exceptions, failed requests of the well-behaved client, and resources leaked at the end. */
  crashes: number;
  /** The highest latency that the well-behaved client saw during the run. */
  slowMsMax: number;
  /** Descriptions of the crashes. */
  readonly examples: string[];
}

const CLIENTS = 12;

/** Latency is not measured during these first cases, because code is slow on its first execution. */
const WARM_UP_CASES = 20_000;

/** Sends mutated frames to an agent, from both clients and endpoints, until `isOver` returns true. */
export async function fuzzHttp2(
  random: Random,
  isOver: (cases: number) => boolean,
): Promise<Http2FuzzReport> {
  const bad = await startBadEndpoint(random);
  const watcher = await start<GoodClientState>("./http2-watcher-program.ts", {});
  const { http1Port, http2Port } = watcher.first;
  const agent = await start<AgentState>("./http2-agent-program.ts", {
    good: [
      { port: http1Port, protocol: "http1" },
      { port: http2Port, protocol: "http2" },
    ],
    bad: [{ port: bad.port, protocol: "http2" }],
  } satisfies AgentArguments);
  const { goodPort, badPort } = agent.first;
  await ask<GoodClientState>(watcher.child, { askAt: goodPort });
  const recorded = await recordSampleRequests();
  const clients = Array.from({ length: CLIENTS }, () => new FuzzClient(goodPort, recorded, random));
  const asking = startRequestsToBadEndpoints(badPort);
  const cases = () => clients.reduce((sum, client) => sum + client.cases, bad.answers);
  const round = () => Promise.all(clients.map((client) => client.round()));
  while (cases() < WARM_UP_CASES) await round();
  await ask<GoodClientState>(watcher.child, "forget");
  while (!isOver(cases())) await round();
  for (const client of clients) client.close();
  asking.stop();
  await ask<GoodClientState>(watcher.child, "stop");
  const left = await findLeaks(agent.child, watcher.child, bad.close);
  const { crashes } = await ask<AgentState>(agent.child, "tell");
  const seen = await ask<GoodClientState>(watcher.child, "tell");
  agent.child.kill();
  watcher.child.kill();
  const examples = [...crashes, ...seen.failures, ...left];
  return { cases: cases(), crashes: examples.length, slowMsMax: seen.slowMsMax, examples };
}

/** Returns the requests, streams or sockets that leaked after all clients disconnected. */
async function findLeaks(
  agent: ChildProcess,
  watcher: ChildProcess,
  closeBad: () => void,
): Promise<string[]> {
  let left = "";
  const isClean = async () => {
    const { inFlight } = await ask<AgentState>(agent, "tell");
    const { openStreams } = await ask<GoodClientState>(watcher, "tell");
    left = `${inFlight} requests in flight, ${openStreams} streams at the endpoint`;
    return inFlight === 0 && openStreams === 0;
  };
  const areSocketsClosed = async () => {
    const { sockets } = await ask<AgentState>(agent, "tell");
    left = `${sockets} sockets`;
    // Connections to the two well-behaved endpoints stay open for reuse.
    return sockets <= 2;
  };
  try {
    await waitUntil("all requests have ended", isClean);
    closeBad();
    await waitUntil("all connections are closed", areSocketsClosed);
    return [];
  } catch {
    return [`left over: ${left}`];
  }
}

interface Started<State> {
  readonly child: ChildProcess;
  readonly first: State;
}

async function start<State>(program: string, options: object): Promise<Started<State>> {
  const path = fileURLToPath(new URL(program, import.meta.url));
  const child = fork(path, [JSON.stringify(options)], { execArgv: [] });
  const [first] = await once(child, "message");
  return { child, first };
}

async function ask<State>(child: ChildProcess, order: GoodClientCommand): Promise<State> {
  const answer = once(child, "message");
  child.send(order);
  const [state] = await answer;
  return state;
}
