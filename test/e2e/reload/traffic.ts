/** Servers that respond with their name, and callers that keep traffic on every configured port. */
import { LoadLoop } from "../../support/load/load-loop.ts";
import {
  type CallTarget,
  isTunnel,
  openCaller,
  type ServerProtocol,
  startWordServer,
} from "../harness/protocols.ts";
import type { Stage } from "../harness/stage.ts";

/** Starts a server that responds with `name`, and over HTTP also with the calling service. @returns its port */
export function startNamedServer(
  stage: Stage,
  name: string,
  protocol: ServerProtocol,
): Promise<number> {
  return startWordServer(stage, protocol, (_, headers) =>
    headers ? `${name} for ${String(headers["x-weir-caller"]).split("/").at(-1)}` : name,
  );
}

export interface Call extends CallTarget {
  /** The path of an HTTP request. Default: `/`. */
  readonly path?: string;
}

function wordOf({ protocol, path = "/" }: Call): string {
  return protocol === "http1" ? path.slice(1) : "?";
}

/** Makes one call on a new connection. */
export function callOnce(call: Call): Promise<string> {
  const caller = openCaller(call);
  return caller.say(wordOf(call)).finally(() => caller.close(false));
}

export interface TrafficCounts {
  requests: number;
  failed: number;
  cut: number;
  readonly problems: string[];
}

/** Repeats a call until it is stopped. A WebSocket or TCP flow uses one connection for its whole life. */
export class RepeatedCall {
  /** The first response, which identifies the instance that serves the connection. */
  readonly first: Promise<string>;
  readonly stop: () => Promise<void>;

  constructor(name: string, call: Call, expected: RegExp, counts: TrafficCounts, pauseMs: number) {
    const caller = openCaller(call);
    this.first = caller.say(wordOf(call));
    const loop = new LoadLoop({ pauseMs }, async (turn) => {
      const answer = await (turn === 0 ? this.first : caller.say(wordOf(call)));
      counts.requests++;
      if (expected.test(answer)) return;
      counts[isTunnel(call.protocol) ? "cut" : "failed"]++;
      counts.problems.push(`${new Date().toISOString()} ${name}: ${answer.slice(0, 300)}`);
      if (isTunnel(call.protocol)) void this.stop();
    });
    this.stop = () => loop.stop().finally(() => caller.close(false));
  }
}
