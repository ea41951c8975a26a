/** Measures the latency of new and of established TLS connections, while another client saturates the gateway. */
import { once } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import { connect, createSecureContext, type SecureContext, type TLSSocket } from "node:tls";
import { splitHostPort } from "../../src/shared/core/host-port.ts";
import type { Figures } from "../proxy/rounds.ts";
import { onResponse } from "../sidecar/steady-load.ts";
import { percentilesOf } from "../tcp/workload.ts";

/** The pauses keep the visitors' share of the gateway's work at a few percent. */
const PAUSE_MS = { new: 50, established: 5 };

export class Visitors {
  readonly #address: string;
  readonly #requests: readonly string[];
  readonly #secureContext: SecureContext;
  readonly #timesMs = { new: [] as number[], established: [] as number[] };
  #turn = 0;

  constructor(address: string, requests: readonly string[], ca: Buffer) {
    this.#address = address;
    this.#requests = requests;
    this.#secureContext = createSecureContext({ ca });
  }

  /** Sends requests until `load` ends. @throws Error if a request fails */
  async during<T>(load: () => Promise<T>, isCounted: boolean): Promise<T> {
    const kept = await this.#request(this.#connect());
    let isOver = false;
    const repeat = async (kind: keyof typeof PAUSE_MS): Promise<void> => {
      while (!isOver) {
        const startMs = performance.now();
        const socket = await this.#request(kind === "new" ? this.#connect() : kept);
        if (isCounted) this.#timesMs[kind].push(performance.now() - startMs);
        if (socket !== kept) socket.end();
        await sleep(PAUSE_MS[kind]);
      }
    };
    const result = load().finally(() => {
      isOver = true;
    });
    await Promise.all([result, repeat("new"), repeat("established")]).finally(() => kept.end());
    return result;
  }

  /** Adds the percentiles of all counted rounds. The time of a new connection includes its handshake. */
  addFigures(figures: Figures, prefix: string): void {
    for (const [kind, timesMs] of Object.entries(this.#timesMs)) {
      const { p50Ms, p99Ms } = percentilesOf(timesMs);
      figures[`${prefix}p50_ms_${kind}`] = p50Ms;
      figures[`${prefix}p99_ms_${kind}`] = p99Ms;
    }
  }

  #connect(): TLSSocket {
    const socket = connect({ ...splitHostPort(this.#address), secureContext: this.#secureContext });
    onResponse(socket, (head) => socket.emit("response", head));
    socket.on("close", () => socket.emit("response", "the connection was closed"));
    return socket.setNoDelay().on("error", () => undefined);
  }

  async #request(socket: TLSSocket): Promise<TLSSocket> {
    if (socket.destroyed) throw new Error("the gateway closed an established connection");
    socket.write(this.#requests[this.#turn++ % this.#requests.length] ?? "");
    const [head] = await once(socket, "response");
    if (!head.startsWith("HTTP/1.1 200")) throw new Error(`a request failed: ${head}`);
    return socket;
  }
}
