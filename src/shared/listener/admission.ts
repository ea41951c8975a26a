import type { Server, Socket } from "node:net";
import { setImmediate as endOfTurn } from "node:timers/promises";
import {
  type AdmissionHooks,
  AdmissionQueue,
  type AdmissionStats,
} from "../core/admission-queue.ts";
import { AcceptQueueLimiter } from "../core/backlog-limit.ts";
import { SaturationDetector } from "../core/saturation.ts";

/** How long an overload is reported: longer than the usual interval between two scrapes of the metrics. */
const REPORTED_MS = 20_000;

/** Limits the wait for an empty accept queue, which never empties during a sustained flood. */
const MAX_EMPTYING_MS = 10_000;

/** The minimum backlog per socket, so that a connection is ready at each event loop turn. */
const MIN_BACKLOG = 2;

const REQUEST_LIMITS = {
  oldestEvery: 32,
  newestFirstAfterMs: 1_000,
  maxWaitMs: 10_000,
  maxWaiting: 10_000,
};

const CONNECTION_LIMITS = {
  oldestEvery: 16,
  newestFirstAfterMs: 1_000,
  maxWaitMs: 30_000,
  maxWaiting: 8_192,
};

/**
 * The admission queues and the overload state of one program. All ports of a program share one instance, because they
 * share the event loop. Each queue's per-turn quota is 10 to 20 ms of work.
 */
export class AdmissionQueues {
  #overloadedAtMs = Number.NEGATIVE_INFINITY;
  #streamBacklogAtMs = Number.NEGATIVE_INFINITY;
  readonly #saturation = new SaturationDetector(() => performance.nodeTiming.idleTime);
  /** The ports whose connections arrive faster than the program accepts them. */
  readonly #flooded = new Set<AcceptQueueLimiter>();

  /** The event loop interface for the admission queues. It also records when a queue was last overloaded. */
  readonly loop = {
    nowMs: (): number => performance.now(),
    nextTurn: (task: () => void): void => void setImmediate(task),
    overloaded: (): void => {
      this.#overloadedAtMs = performance.now();
    },
  } satisfies AdmissionHooks;

  /** Like `loop`, but also measures event loop saturation. `nextTurn` runs only under load, so idle proxies pay nothing. */
  readonly #requestLoop: AdmissionHooks = {
    ...this.loop,
    nextTurn: (task) => {
      if (this.#saturation.observe(performance.now())) this.loop.overloaded();
      setImmediate(task);
    },
  };

  /** The HTTP/1.1 requests of all proxy ports. */
  readonly requests = new AdmissionQueue(
    { ...REQUEST_LIMITS, perTurn: 192, busyCount: 96 },
    this.#requestLoop,
  );

  /** The HTTP/2 requests of all proxy ports. */
  readonly streams = new AdmissionQueue(
    { ...REQUEST_LIMITS, perTurn: 128, maxTurnMs: 100, shedsEarly: true },
    {
      ...this.#requestLoop,
      overloaded: () => {
        this.loop.overloaded();
        this.#streamBacklogAtMs = this.#overloadedAtMs;
      },
    },
  );

  /** The unary calls of all gRPC ports. */
  readonly calls = new AdmissionQueue({ ...REQUEST_LIMITS, perTurn: 128 }, this.loop);

  /** The queue for new connections on all proxy ports. They wait before the first read, when rejection is cheapest. */
  readonly connections = new AdmissionQueue(
    { ...CONNECTION_LIMITS, perTurn: 16 },
    { ...this.loop, yieldsTo: () => this.duringFlood(this.requests) },
  );

  /** TLS handshakes have their own queue, because many idle connections may start a handshake at the same moment. */
  readonly #handshakes = new AdmissionQueue({ ...CONNECTION_LIMITS, perTurn: 8 }, this.loop);

  /** Whether work has recently arrived faster than the program could start it. */
  get isOverloaded(): boolean {
    return performance.now() - this.#overloadedAtMs < REPORTED_MS;
  }

  /** Whether HTTP/2 requests have recently waited long or were shed. */
  get hadStreamBacklog(): boolean {
    return performance.now() - this.#streamBacklogAtMs < REPORTED_MS;
  }

  get stats(): Record<string, AdmissionStats> {
    return {
      connection: this.connections.stats,
      handshake: this.#handshakes.stats,
      request: this.requests.stats,
      stream: this.streams.stats,
    };
  }

  /**
   * Returns `preferred` only during a connection flood. Open connections then get priority over new connections, but a
   * short burst is not slowed.
   */
  duringFlood(preferred: AdmissionQueue): AdmissionQueue | undefined {
    return this.#flooded.size > 0 ? preferred : undefined;
  }

  /** Keeps the kernel's accept queues of a port short while the port is flooded. */
  limitBacklog(sockets: readonly Server[], fullLength: number): void {
    const after = (delayMs: number, task: () => void): void =>
      void setTimeout(task, delayMs).unref();
    const limit = new AcceptQueueLimiter({ ...this.loop, after }, sockets.length, (length) => {
      if (Number.isFinite(length)) this.#flooded.add(limit);
      else this.#flooded.delete(limit);
      const each = Math.min(fullLength, Math.max(MIN_BACKLOG, Math.ceil(length / sockets.length)));
      // Linux lets a second listen(2) change the backlog. Node's public `listen` rejects that, so this uses the handle.
      for (const socket of sockets) Reflect.get(socket, "_handle")?.listen?.(each);
    });
    for (const socket of sockets) socket.on("connection", () => limit.accepted());
  }

  /** Calls `begin` when the program has time for a TLS handshake. The handshake's timeout must start only then. */
  admitHandshake(socket: Socket, begin: () => void): void {
    this.unlessAbandoned(socket, () => admitConnection(this.#handshakes, socket, begin));
  }

  /**
   * Calls `admit`. During a flood on any port, closes the connection instead if its client left while the connection
   * was in the kernel's accept queue.
   */
  unlessAbandoned(socket: Socket, admit: () => void): void {
    if (this.#flooded.size === 0) return void admit();
    socket.on("error", ignore);
    // Waits two turns: the first reads the client's initial bytes, and the second reads its FIN.
    setImmediate(setImmediate, () => setImmediate(() => closeIfAbandoned(socket) || admit()));
  }
}

/** Waits for a turn in which a port accepts no connection, so that closing the port resets none. */
export async function waitForEmptyAcceptQueue(
  acceptedCount: () => number,
  limitMs: number,
): Promise<void> {
  const endMs = performance.now() + Math.min(limitMs, MAX_EMPTYING_MS);
  await endOfTurn();
  for (let seen = -1; seen !== acceptedCount() && performance.now() < endMs; await endOfTurn())
    seen = acceptedCount();
}

/** Calls `open` when the queue admits the connection. A rejected connection is reset, which is cheap and makes its client back off. */
export function admitConnection(queue: AdmissionQueue, socket: Socket, open: () => void): void {
  if (queue.tryStart()) return void open();
  // A connection that breaks while it waits must not end the process.
  socket.on("error", ignore);
  queue.enqueue({
    start() {
      if (closeIfAbandoned(socket)) return false;
      open();
      return true;
    },
    reject: () => void (socket.destroyed || socket.resetAndDestroy()),
  });
}

/** Closes a socket whose client has left. Reads Node's internal state, as `end` waits until buffered bytes are read. */
function closeIfAbandoned(socket: Socket): boolean {
  if (Reflect.get(socket, "_readableState")?.ended === true) socket.destroy();
  return socket.destroyed;
}

function ignore(): void {}
