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

let overloadedAtMs = Number.NEGATIVE_INFINITY;
let streamBacklogAtMs = Number.NEGATIVE_INFINITY;

/** The event loop of this process. */
export const EVENT_LOOP: AdmissionLoop = {
  nowMs: () => performance.now(),
  nextTurn: (task) => void setImmediate(task),
  overloaded() {
    overloadedAtMs = performance.now();
  },
};

const SATURATION = new Saturation(() => performance.nodeTiming.idleTime);

/** Requests await turns only while there are many of them, so an idle proxy spends nothing on this measurement. */
const REQUEST_LOOP: AdmissionLoop = {
  ...EVENT_LOOP,
  nextTurn(task) {
    if (SATURATION.observe(performance.now())) EVENT_LOOP.overloaded?.();
    setImmediate(task);
  },
};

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

/** The HTTP/1.1 requests of all proxy ports. Ports share the queues because they share the event loop. Each quota takes 10 to 20 ms. */
export const REQUESTS = new AdmissionQueue({ ...REQUEST_LIMITS, perTurn: 192 }, REQUEST_LOOP);

/** The HTTP/2 requests of all proxy ports. */
export const STREAMS = new AdmissionQueue(
  { ...REQUEST_LIMITS, perTurn: 128, maxTurnMs: 100, shedsEarly: true },
  {
    ...REQUEST_LOOP,
    overloaded() {
      overloadedAtMs = performance.now();
      streamBacklogAtMs = overloadedAtMs;
    },
  },
);

/** The unary calls of all gRPC ports. */
export const CALLS = new AdmissionQueue({ ...REQUEST_LIMITS, perTurn: 128 }, EVENT_LOOP);

const CONNECTION_LIMITS = {
  oldestEvery: 16,
  newestFirstAfterMs: 1_000,
  maxWaitMs: 30_000,
  maxWaiting: 8_192,
};

/** The new connections of all proxy ports. They wait before anything is read, which is when they are cheapest to reject. */
const CONNECTIONS = new AdmissionQueue(
  { ...CONNECTION_LIMITS, perTurn: 16 },
  { ...EVENT_LOOP, yieldsTo: () => duringFlood(REQUESTS) },
);

/** Handshakes have their own quota, because many silent connections may begin theirs at the same moment. */
const HANDSHAKES = new AdmissionQueue({ ...CONNECTION_LIMITS, perTurn: 8 }, EVENT_LOOP);

/** The ports whose connections arrive faster than this process accepts them. */
const FLOODED = new Set<BacklogLimit>();

/** During a flood of connections, the work of open connections goes first. The rest of a finite burst is admitted at full speed. */
export function duringFlood(preferred: AdmissionQueue): AdmissionQueue | undefined {
  return FLOODED.size > 0 ? preferred : undefined;
}

/** Keeps the kernel's accept queues of a port short while the port is flooded. */
export function limitBacklog(sockets: readonly Server[], fullLength: number): void {
  const after = (delayMs: number, task: () => void): void => void setTimeout(task, delayMs).unref();
  const limit = new BacklogLimit({ ...EVENT_LOOP, after }, sockets.length, (length) => {
    if (Number.isFinite(length)) FLOODED.add(limit);
    else FLOODED.delete(limit);
    const each = Math.min(fullLength, Math.max(MIN_BACKLOG, Math.ceil(length / sockets.length)));
    // Linux lets a second listen(2) change the backlog, but Node's public method rejects the call.
    for (const socket of sockets) Reflect.get(socket, "_handle")?.listen?.(each);
  });
  for (const socket of sockets) socket.on("connection", () => limit.accepted());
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
export function admitConnection(socket: Socket, open: () => void, queue = CONNECTIONS): void {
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

/** Calls `begin` when the process has time for a TLS handshake. The handshake's timeout must start only then. */
export function admitHandshake(socket: Socket, begin: () => void): void {
  const admit = (): void => admitConnection(socket, begin, HANDSHAKES);
  if (FLOODED.size === 0) return void admit();
  socket.on("error", ignore);
  // The client may have left while the connection was in the kernel's queue. The next turn reads its end.
  setImmediate(setImmediate, () => closeIfAbandoned(socket) || admit());
}

/** Node emits `end` only after the buffered bytes were consumed. A socket that is not being read never counts as ended. */
function closeIfAbandoned(socket: Socket): boolean {
  if (Reflect.get(socket, "_readableState")?.ended === true) socket.destroy();
  return socket.destroyed;
}

/** Returns the state of the queues by kind of work. */
export function admissionStats(): Record<string, AdmissionStats> {
  return {
    connection: CONNECTIONS.stats,
    handshake: HANDSHAKES.stats,
    request: REQUESTS.stats,
    stream: STREAMS.stats,
  };
}

/** Whether work has recently arrived faster than this process could start it. */
export function isOverloaded(): boolean {
  return performance.now() - overloadedAtMs < REPORTED_MS;
}

/** Whether HTTP/2 requests have recently waited long or were shed. */
export function hadStreamBacklog(): boolean {
  return performance.now() - streamBacklogAtMs < REPORTED_MS;
}

function ignore(): void {}
