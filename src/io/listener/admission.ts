import type { Server, Socket } from "node:net";
import { setImmediate as endOfTurn } from "node:timers/promises";
import {
  type AdmissionLoop,
  AdmissionQueue,
  type AdmissionStats,
} from "../../core/resilience/admission-queue.ts";
import { BacklogLimit } from "../../core/resilience/backlog-limit.ts";
import { Saturation } from "../../core/resilience/saturation.ts";

/** An overload is reported for longer than the usual interval between two scrapes of the metrics. */
const REPORTED_MS = 20_000;

/** During a lasting flood, an accept queue never empties. */
const MAX_EMPTYING_MS = 10_000;

/** Keeps a socket supplied with connections between two turns. */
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
 * The admission queues and the overload state of one program. A program creates one instance when it starts, and passes it to
 * all of its ports, because they share the event loop. Each quota takes 10 to 20 ms.
 */
export class Admission {
  #overloadedAtMs = Number.NEGATIVE_INFINITY;
  #streamBacklogAtMs = Number.NEGATIVE_INFINITY;
  readonly #saturation = new Saturation(() => performance.nodeTiming.idleTime);
  /** The ports whose connections arrive faster than the program accepts them. */
  readonly #flooded = new Set<BacklogLimit>();

  /** The event loop, for queues that report their overload to this program. */
  readonly loop = {
    nowMs: (): number => performance.now(),
    nextTurn: (task: () => void): void => void setImmediate(task),
    overloaded: (): void => {
      this.#overloadedAtMs = performance.now();
    },
  } satisfies AdmissionLoop;

  /** Requests await turns only while there are many of them, so an idle proxy spends nothing on this measurement. */
  readonly #requestLoop: AdmissionLoop = {
    ...this.loop,
    nextTurn: (task) => {
      if (this.#saturation.observe(performance.now())) this.loop.overloaded();
      setImmediate(task);
    },
  };

  /** The HTTP/1.1 requests of all proxy ports. */
  readonly requests = new AdmissionQueue({ ...REQUEST_LIMITS, perTurn: 192 }, this.#requestLoop);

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

  /** The new connections of all proxy ports. They wait before anything is read, which is when they are cheapest to reject. */
  readonly connections = new AdmissionQueue(
    { ...CONNECTION_LIMITS, perTurn: 16 },
    { ...this.loop, yieldsTo: () => this.duringFlood(this.requests) },
  );

  /** Handshakes have their own quota, because many silent connections may begin theirs at the same moment. */
  readonly #handshakes = new AdmissionQueue({ ...CONNECTION_LIMITS, perTurn: 8 }, this.loop);

  /** Whether work has recently arrived faster than the program could start it. */
  get isOverloaded(): boolean {
    return performance.now() - this.#overloadedAtMs < REPORTED_MS;
  }

  /** Whether HTTP/2 requests have recently waited long or were shed. */
  get hadStreamBacklog(): boolean {
    return performance.now() - this.#streamBacklogAtMs < REPORTED_MS;
  }

  /** The state of the proxy's queues by kind of work. */
  get stats(): Record<string, AdmissionStats> {
    return {
      connection: this.connections.stats,
      handshake: this.#handshakes.stats,
      request: this.requests.stats,
      stream: this.streams.stats,
    };
  }

  /** During a flood of connections, the work of open connections goes first. The rest of a finite burst is admitted at full speed. */
  duringFlood(preferred: AdmissionQueue): AdmissionQueue | undefined {
    return this.#flooded.size > 0 ? preferred : undefined;
  }

  /** Keeps the kernel's accept queues of a port short while the port is flooded. */
  limitBacklog(sockets: readonly Server[], fullLength: number): void {
    const after = (delayMs: number, task: () => void): void =>
      void setTimeout(task, delayMs).unref();
    const limit = new BacklogLimit({ ...this.loop, after }, sockets.length, (length) => {
      if (Number.isFinite(length)) this.#flooded.add(limit);
      else this.#flooded.delete(limit);
      const each = Math.min(fullLength, Math.max(MIN_BACKLOG, Math.ceil(length / sockets.length)));
      // Linux lets a second listen(2) change the backlog, but Node's public method rejects the call.
      for (const socket of sockets) Reflect.get(socket, "_handle")?.listen?.(each);
    });
    for (const socket of sockets) socket.on("connection", () => limit.accepted());
  }

  /** Calls `begin` when the program has time for a TLS handshake. The handshake's timeout must start only then. */
  admitHandshake(socket: Socket, begin: () => void): void {
    this.unlessAbandoned(socket, () => admitConnection(this.#handshakes, socket, begin));
  }

  /** During a flood, a client may have left while its connection was in the kernel's queue. Such a connection is closed instead of admitted. */
  unlessAbandoned(socket: Socket, admit: () => void): void {
    if (this.#flooded.size === 0) return void admit();
    socket.on("error", ignore);
    // The next turn reads the client's first bytes, and the turn after it reads their end.
    setImmediate(setImmediate, () => setImmediate(() => closeIfAbandoned(socket) || admit()));
  }
}

/** Waits for a turn in which a port accepts no connection, so that closing the port resets none. */
export async function emptyAcceptQueue(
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

/** Node emits `end` only after the buffered bytes were consumed. A socket that is not being read never counts as ended. */
function closeIfAbandoned(socket: Socket): boolean {
  if (Reflect.get(socket, "_readableState")?.ended === true) socket.destroy();
  return socket.destroyed;
}

function ignore(): void {}
