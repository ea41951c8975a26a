import { BusRequestError } from "../../../src/replication/core/bus-request-error.ts";
import type {
  Bus,
  BusMessage,
  BusProblem,
  BusState,
  BusStateChange,
  BusSubscription,
} from "../../../src/shared/nats/bus.ts";
import { isSubject, matchesSubject } from "../../../src/shared/nats/core/subjects.ts";
import type { Clock } from "../../../src/shared/timing/clock.ts";

const GONE: BusProblem = { kind: "unreachable", message: "the fake network is gone" };

/** A message on the fake bus. For a request, `reply` identifies who receives the response. */
export interface BusPacket {
  readonly subject: string;
  readonly payload: Uint8Array;
  readonly reply:
    | { readonly to: FakeBus; readonly resolve: (payload: Uint8Array) => void }
    | undefined;
}

/** The network from a node's point of view. */
export interface BusNetworkView {
  readonly clock: Clock;
  readonly maxPayloadBytes: number;
  /** Sends a packet to all other subscribed nodes. @returns the number of those nodes */
  broadcast(from: FakeBus, packet: BusPacket): number;
  /** Calls `arrive` when the message reaches `to`, unless a fault loses it. */
  send(from: FakeBus, to: FakeBus, arrive: () => void): void;
  /** Draws the delay of one message. */
  latencyMs(name: string): number;
  /** Removes a closed node. */
  leave(node: FakeBus): void;
}

interface Entry {
  readonly pattern: string;
  readonly listener: (message: BusMessage) => void;
}

/** One node's end of a `FakeBusNetwork`. */
export class FakeBus implements Bus {
  readonly name: string;
  readonly #network: BusNetworkView;
  readonly #entries = new Set<Entry>();
  /** Cached listeners by subject; cleared at each change. */
  readonly #heard = new Map<string, readonly Entry[]>();
  readonly #listeners = new Set<(change: BusStateChange) => void>();
  readonly #requests = new Set<(reason: BusRequestError["reason"]) => void>();
  #isConnected = false;
  #isClosed = false;
  #sinceMs: number;
  #connectCount = 0;
  #droppedCount = 0;
  #listenerErrorCount = 0;
  #lastProblem: BusProblem | undefined;
  /** Identifies the current connection. Messages sent to earlier connections are lost. */
  session = 0;

  constructor(name: string, network: BusNetworkView) {
    this.name = name;
    this.#network = network;
    this.#sinceMs = network.clock.nowMs();
  }

  get state(): BusState {
    return {
      isConnected: this.#isConnected,
      server: this.#connectCount === 0 ? "" : "fake://network",
      serverName: this.#connectCount === 0 ? "" : "fake",
      sinceMs: this.#sinceMs,
      serverVersion: "2.15.3",
      maxPayloadBytes: this.#connectCount === 0 ? 0 : this.#network.maxPayloadBytes,
      rttMs: this.#isConnected ? 0 : undefined,
      reconnectCount: Math.max(0, this.#connectCount - 1),
      droppedCount: this.#droppedCount,
      listenerErrorCount: this.#listenerErrorCount,
      lastProblem: this.#lastProblem,
      denied: [],
    };
  }

  publish(subject: string, payload: Uint8Array): boolean {
    if (this.#refusal(subject, payload) !== undefined) return this.#drop();
    this.#network.broadcast(this, { subject, payload, reply: undefined });
    return true;
  }

  subscribe(pattern: string, listener: (message: BusMessage) => void): BusSubscription {
    const entry = { pattern, listener };
    this.#entries.add(entry);
    this.#heard.clear();
    return {
      close: () => {
        this.#entries.delete(entry);
        this.#heard.clear();
      },
    };
  }

  request(subject: string, payload: Uint8Array, timeoutMs: number): Promise<Uint8Array> {
    const refusal = this.#refusal(subject, payload);
    if (refusal !== undefined) {
      this.#drop();
      return Promise.reject(new BusRequestError(refusal, subject));
    }
    return new Promise((resolve, reject) => {
      const fail = (reason: BusRequestError["reason"]): void => {
        cancel();
        this.#requests.delete(fail);
        reject(new BusRequestError(reason, subject));
      };
      const cancel = this.#network.clock.after(timeoutMs, () => fail("timeout"));
      this.#requests.add(fail);
      const reply = (answer: Uint8Array): void => {
        cancel();
        this.#requests.delete(fail);
        resolve(answer);
      };
      const packet = { subject, payload, reply: { to: this, resolve: reply } };
      if (this.#network.broadcast(this, packet) === 0) {
        this.#network.clock.after(this.#network.latencyMs(this.name), () => fail("no-responders"));
      }
    });
  }

  onState(listener: (change: BusStateChange) => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  close(): Promise<void> {
    this.leave();
    return Promise.resolve();
  }

  /** Leaves the network abruptly, as in a crash. */
  leave(): void {
    this.#isClosed = true;
    this.#listeners.clear();
    this.#entries.clear();
    this.#heard.clear();
    this.#isConnected = false;
    this.session++;
    this.#failRequests();
    this.#network.leave(this);
  }

  /** Whether this node is connected and subscribed to the subject. */
  isSubscribedTo(subject: string): boolean {
    return this.#isConnected && this.#entriesOf(subject).length > 0;
  }

  /** Called by the network when a packet arrives. */
  receive(packet: BusPacket): void {
    const { subject, payload } = packet;
    const message = {
      subject,
      payload,
      reply: (answer: Uint8Array) => this.#reply(packet, answer),
    };
    for (const { listener } of this.#entriesOf(subject)) this.#guarded(() => listener(message));
  }

  /** Called by the network when this node connects. */
  connected(): void {
    if (this.#isConnected || this.#isClosed) return;
    this.#isConnected = true;
    this.#connectCount++;
    this.#sinceMs = this.#network.clock.nowMs();
    this.#tell({ kind: "connected", server: "fake://network" });
  }

  /** Called by the network when the connection breaks. Messages in flight to this node are lost. */
  disconnected(): void {
    this.session++;
    if (!this.#isConnected) return;
    this.#isConnected = false;
    this.#sinceMs = this.#network.clock.nowMs();
    this.#lastProblem = GONE;
    this.#failRequests();
    this.#tell({ kind: "disconnected", problem: GONE });
  }

  #reply(packet: BusPacket, payload: Uint8Array): boolean {
    const { reply } = packet;
    const refusal = this.#refusal(packet.subject, payload);
    if (reply === undefined || refusal !== undefined) return this.#drop();
    this.#network.send(this, reply.to, () => reply.resolve(payload));
    return true;
  }

  #refusal(subject: string, payload: Uint8Array): BusRequestError["reason"] | undefined {
    if (!this.#isConnected) return "disconnected";
    if (payload.length > this.#network.maxPayloadBytes) return "too-large";
    return isSubject(subject) ? undefined : "denied";
  }

  #entriesOf(subject: string): readonly Entry[] {
    return this.#heard.getOrInsertComputed(subject, () =>
      [...this.#entries].filter(({ pattern }) => matchesSubject(pattern, subject)),
    );
  }

  #failRequests(): void {
    for (const fail of [...this.#requests]) fail("disconnected");
  }

  #drop(): false {
    this.#droppedCount++;
    return false;
  }

  #tell(change: BusStateChange): void {
    for (const listener of [...this.#listeners]) this.#guarded(() => listener(change));
  }

  #guarded(task: () => void): void {
    try {
      task();
    } catch {
      this.#listenerErrorCount++;
    }
  }
}
