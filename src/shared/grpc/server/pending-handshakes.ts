import type { Socket } from "node:net";
import type {
  ServerDuplexStream,
  ServiceDefinition,
  UntypedServiceImplementation,
} from "@grpc/grpc-js";
import type { CountFinishedCall, FinishedCallCounter } from "./finished-calls.ts";

/**
 * The limit on concurrent handshakes. Clients behind a slow machine or network respond in bursts, and the event loop
 * handles a whole burst in one turn, at half a millisecond per handshake.
 */
export const MAX_PENDING_HANDSHAKES = 256;

/** A silent connection counts as a pending handshake this long, so at least 256 connections a second are admitted. */
export const HANDSHAKE_SLOT_MS = 1_000;

interface Call {
  getPeer(): string;
}

/** Connections that were admitted and have not made their first request yet. */
export class PendingHandshakes {
  readonly #nowMs: () => number;
  /** When each connection was admitted, by peer address, oldest first. */
  readonly #sinceMs = new Map<string, number>();

  constructor(nowMs: () => number) {
    this.#nowMs = nowMs;
  }

  get isFull(): boolean {
    if (this.#sinceMs.size < MAX_PENDING_HANDSHAKES) return false;
    this.#forgetSilent();
    return this.#sinceMs.size >= MAX_PENDING_HANDSHAKES;
  }

  started({ remoteAddress, remotePort }: Socket): void {
    // A socket without an address is closed already.
    if (remoteAddress === undefined) return;
    const peer = `${remoteAddress}:${remotePort}`;
    // Deletes the entry first, so that a reused address moves to the end and the map stays ordered by time.
    this.#sinceMs.delete(peer);
    this.#sinceMs.set(peer, this.#nowMs());
  }

  /** Whether the call's connection has a pending handshake. Fast if there are none, because it runs for every call. */
  has(call: Call): boolean {
    return this.#sinceMs.size > 0 && this.#sinceMs.has(call.getPeer());
  }

  finished(call: Call): void {
    this.#sinceMs.delete(call.getPeer());
  }

  #forgetSilent(): void {
    const nowMs = this.#nowMs();
    for (const [peer, sinceMs] of this.#sinceMs) {
      if (nowMs - sinceMs < HANDSHAKE_SLOT_MS) return;
      this.#sinceMs.delete(peer);
    }
  }
}

/** A stream's first message introduces the client; the second one is its first request. */
const MESSAGES_UNTIL_READY = 2;

type Handle = (
  call: ServerDuplexStream<unknown, unknown>,
  respond: unknown,
  finished?: CountFinishedCall,
) => void;

/**
 * Wraps handlers to count calls by status, and to finish a connection's pending handshake once its first request has
 * been handled. A stream's handshake finishes after `MESSAGES_UNTIL_READY` messages.
 */
export function withHandshakeTracking(
  definition: ServiceDefinition,
  handlers: object,
  handshakes: PendingHandshakes,
  calls: FinishedCallCounter,
): UntypedServiceImplementation {
  const entries = Object.entries(handlers as Record<string, Handle>);
  return Object.fromEntries(
    entries.map(([name, handle]) => {
      const isStream = definition[name]?.requestStream === true;
      const finished = calls.of(definition[name]?.path ?? `/${name}`);
      const tracked: Handle = (call, respond) => {
        handle(call, respond, finished);
        if (!handshakes.has(call)) return;
        if (isStream) afterMessages(MESSAGES_UNTIL_READY, call, () => handshakes.finished(call));
        else handshakes.finished(call);
      };
      return [name, tracked as UntypedServiceImplementation[string]];
    }),
  );
}

function afterMessages(
  count: number,
  call: ServerDuplexStream<unknown, unknown>,
  task: () => void,
): void {
  let received = 0;
  const onMessage = (): void => {
    if (++received < count) return;
    call.off("data", onMessage);
    task();
  };
  call.on("data", onMessage);
}
