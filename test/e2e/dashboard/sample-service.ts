import { createServer } from "node:http";
import { serveLocally } from "../../support/harness/local-server.ts";
import { type CallTarget, openCaller } from "../harness/protocols.ts";
import type { Stage } from "../harness/stage.ts";

export interface SampleApplication {
  readonly port: number;
  /** The status of every response. */
  status: number;
  requestCount: number;
}

export async function startApplication(): Promise<SampleApplication> {
  const state = { status: 200, requestCount: 0 };
  const server = createServer((_request, response) => {
    state.requestCount++;
    response.writeHead(state.status).end();
  });
  return Object.assign(state, { port: (await serveLocally(server)).port });
}

/** Returns an entry for the `instances` in an agent's settings. */
export function instanceSettings(
  service: string,
  id: string,
  port: number,
  protocol = "http1",
): object {
  return { service, id, ports: [{ name: "main", port, protocol }] };
}

/** Calls `authority` through the proxy at `origin` about 20 times a second, until the stage ends. */
export function keepCalling(
  stage: Stage,
  origin: string,
  authority: string,
  protocol: CallTarget["protocol"] = "http1",
): void {
  const { hostname: host, port } = new URL(origin);
  const caller = openCaller({ protocol, host, port: Number(port), authority });
  stage.onClose(() => void caller.close(false));
  stage.load({ everyMs: 50 }, async () => void (await caller.say("hello")));
}
