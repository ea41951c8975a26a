/** A load on each protocol that agents proxy. */
import { LoadLoop } from "../../support/load/load-loop.ts";
import {
  isTunnel,
  openCaller,
  PROTOCOLS,
  type Protocol,
  type WordCaller,
} from "../harness/protocols.ts";

/** Maps each test service to its protocol. WebSockets use the HTTP/1.1 service. */
export const ECHO_SERVICE_PROTOCOLS = {
  pages: "http1",
  frames: "http2",
  calls: "grpc",
  bytes: "tcp",
} as const;

const SERVICES = {
  http1: "pages",
  websocket: "pages",
  http2: "frames",
  grpc: "calls",
  tcp: "bytes",
};

/** How often callers reopen a tunnel, like a database pool, because a tunnel closes when its certificate expires. */
const TUNNEL_LIFE_MS = 1_000;

export interface CallerPorts {
  readonly port: number;
  readonly tcpPort: number;
}

/** Runs one caller per protocol. Each caller sends messages sequentially and checks their echoes. */
export class ProtocolLoad {
  readonly #loops: readonly LoadLoop<Protocol>[];
  readonly #callers = new Map<Protocol, WordCaller & { readonly untilMs: number }>();

  /** @param name the prefix of each message */
  constructor(name: string, at: CallerPorts, pauseMs: number) {
    this.#loops = PROTOCOLS.map(
      (protocol) =>
        new LoadLoop({ pauseMs }, (turn) => this.#say(protocol, at, `${name}-${turn + 1}`)),
    );
  }

  /** The protocol of each message that was echoed. */
  get echoed(): Protocol[] {
    return this.#loops.flatMap(({ answers }) => answers);
  }

  /** One line for each message that was not echoed. */
  get others(): string[] {
    return this.#loops.flatMap(({ failures }) => failures);
  }

  async stop(): Promise<void> {
    await Promise.all(this.#loops.map((loop) => loop.stop()));
    for (const protocol of PROTOCOLS) this.#close(protocol);
  }

  async #say(protocol: Protocol, at: CallerPorts, word: string): Promise<Protocol> {
    if (performance.now() >= (this.#callers.get(protocol)?.untilMs ?? 0)) this.#close(protocol);
    const caller = this.#callers.get(protocol) ?? this.#open(protocol, at);
    const echo = await caller.say(word);
    if (echo === word) return protocol;
    this.#close(protocol);
    throw new Error(`${protocol}: ${echo.slice(0, 300)}`);
  }

  #open(protocol: Protocol, at: CallerPorts): WordCaller {
    const port = protocol === "tcp" ? at.tcpPort : at.port;
    const caller = openCaller({
      protocol,
      host: "127.0.0.1",
      port,
      authority: `${SERVICES[protocol]}.weir`,
    });
    const untilMs = performance.now() + (isTunnel(protocol) ? TUNNEL_LIFE_MS : Infinity);
    this.#callers.set(protocol, { ...caller, untilMs });
    return caller;
  }

  #close(protocol: Protocol): void {
    this.#callers.get(protocol)?.close(true);
    this.#callers.delete(protocol);
  }
}
