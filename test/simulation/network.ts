import type { RandomStreams } from "../support/determinism/random-streams.ts";
import {
  type ConnectionNetwork,
  type SimListener,
  SimStreamConnection,
  type StreamPurpose,
} from "./connection.ts";
import type { LinkState } from "./links.ts";
import type { SimProcess } from "./sim-process.ts";
import type { SimTimeline } from "./timeline.ts";

const CALM_DELAY_MS: readonly [number, number] = [0.2, 2];

/** The interval of the simulated HTTP/2 pings. */
const PING_MS = 5_000;

/** Streams between processes: ordered, reliable while they last, and breakable. */
export class SimNetwork implements ConnectionNetwork {
  readonly timeline: SimTimeline;
  readonly randomOf: RandomStreams;
  readonly #links = new Map<string, LinkState>();
  readonly #connections = new Set<SimStreamConnection>();
  readonly listeners = new Map<string, SimListener>();

  constructor(timeline: SimTimeline, randomOf: RandomStreams) {
    this.timeline = timeline;
    this.randomOf = randomOf;
    this.#ping();
  }

  link(from: string, to: string): LinkState {
    const key = `${from}>${to}`;
    return this.#links.getOrInsertComputed(key, () => ({
      isCut: false,
      delayMs: CALM_DELAY_MS,
      readMs: 0,
    }));
  }

  connect(client: SimProcess, address: string, purpose: StreamPurpose): SimStreamConnection {
    const connection = new SimStreamConnection(this, client, nameOf(address), purpose);
    this.#connections.add(connection);
    return connection;
  }

  setCut(from: string, to: string, isCut: boolean): void {
    this.link(from, to).isCut = isCut;
    if (!isCut) this.#wake();
  }

  /** Restores every link to its fault-free state. */
  heal(): void {
    for (const link of this.#links.values()) {
      link.isCut = false;
      link.delayMs = CALM_DELAY_MS;
      link.readMs = 0;
    }
    this.#wake();
  }

  /** Resets the connections of a dead process, as its OS would. */
  died(process: SimProcess): void {
    for (const connection of [...this.#connections]) connection.sideDied(process);
  }

  forget(connection: SimStreamConnection): void {
    this.#connections.delete(connection);
  }

  /** Breaks one open connection of the named process. Returns false if there is none. */
  breakOne(name: string, choice: number): boolean {
    const open = [...this.#connections].filter((connection) => connection.isOf(name));
    const broken = open[choice % Math.max(1, open.length)];
    broken?.break("reset");
    return broken !== undefined;
  }

  #wake(): void {
    for (const connection of this.#connections) connection.wake();
  }

  #ping(): void {
    this.timeline.after(PING_MS, () => {
      for (const connection of [...this.#connections]) connection.ping();
      this.#ping();
    });
  }
}

/** Returns the name in a `NAME:PORT` address. */
function nameOf(address: string): string {
  return address.slice(0, address.indexOf(":"));
}
