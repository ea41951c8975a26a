/** The agent that `http2.ts` sends changed frames to: in a process of its own, so that its delays are its own. */
import type { Protocol } from "../../src/core/model/instance.ts";
import { endpointAt, startProxy } from "../support/proxy/proxy.ts";

/** What the program needs to begin, in its only argument. */
export interface AgentArguments {
  /** Endpoints that keep to the rules, and endpoints that do not. */
  readonly good: readonly EndpointPort[];
  readonly bad: readonly EndpointPort[];
}

export interface EndpointPort {
  readonly port: number;
  readonly protocol: Protocol;
}

/** What it says: first of all its ports, and its state each time that it is asked. */
export interface AgentState {
  /** For requests to the good endpoints, and to the bad ones. */
  readonly goodPort: number;
  readonly badPort: number;
  readonly inFlight: number;
  readonly sockets: number;
  /** Exceptions that nothing caught. */
  readonly crashes: readonly string[];
}

const SETTINGS = { requestTimeoutMs: 2_000, idleTimeoutMs: 2_000 };

const crashes: string[] = [];
const note = (error: unknown) =>
  void crashes.push(error instanceof Error ? (error.stack ?? error.message) : String(error));
process.on("uncaughtException", note);
process.on("unhandledRejection", note);

const { good, bad }: AgentArguments = JSON.parse(process.argv[2] ?? "{}");
const toEndpoints = (ports: readonly EndpointPort[]) =>
  ports.map(({ port, protocol }, index) => endpointAt(`e${index}`, port, undefined, protocol));
const proxies = [
  await startProxy(toEndpoints(good), { settings: SETTINGS }),
  await startProxy(toEndpoints(bad), { settings: SETTINGS }),
];

function tell(): void {
  const state: AgentState = {
    goodPort: proxies[0]?.port ?? 0,
    badPort: proxies[1]?.port ?? 0,
    inFlight: proxies.reduce((sum, { path }) => sum + path.inFlight, 0),
    sockets: process.getActiveResourcesInfo().filter((name) => name === "TCPSocketWrap").length,
    crashes,
  };
  // Access lines are kept by the proxies of tests, and there are many.
  for (const { accessLines } of proxies) accessLines.length = 0;
  process.send?.(state);
}

process.on("message", tell);
process.on("disconnect", () => process.exit());
tell();
