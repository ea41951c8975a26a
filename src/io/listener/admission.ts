import type { Socket } from "node:net";
import {
  type AdmissionLoop,
  AdmissionQueue,
  type AdmissionStats,
} from "../../core/resilience/admission-queue.ts";

/** The event loop of this process. */
export const EVENT_LOOP: AdmissionLoop = {
  nowMs: () => performance.now(),
  nextTurn: (task) => void setImmediate(task),
};

/** All proxy ports of a process share the queues, because they share the event loop. Each quota takes about 10 ms. */
const HANDSHAKES = new AdmissionQueue(
  { perTurn: 8, oldestPerTurn: 1, newestFirstAfterMs: 2_000, maxWaitMs: 30_000, maxWaiting: 8_192 },
  EVENT_LOOP,
);

/** The HTTP requests of all proxy ports. */
export const REQUESTS = new AdmissionQueue(
  {
    perTurn: 192,
    oldestPerTurn: 24,
    newestFirstAfterMs: 1_000,
    maxWaitMs: 10_000,
    maxWaiting: 10_000,
  },
  EVENT_LOOP,
);

/** Calls `open` when the queue admits the connection. A rejected connection is reset, which is cheap and makes its client back off. */
export function admitConnection(queue: AdmissionQueue, socket: Socket, open: () => void): void {
  if (queue.tryStart()) return void open();
  // A connection that breaks while it waits must not end the process.
  socket.on("error", () => undefined);
  queue.enqueue({
    start() {
      if (socket.destroyed) return false;
      open();
      return true;
    },
    reject: () => void (socket.destroyed || socket.resetAndDestroy()),
  });
}

/** Calls `begin` when the process has time for a TLS handshake. The handshake's timeout must start only then. */
export function admitHandshake(socket: Socket, begin: () => void): void {
  admitConnection(HANDSHAKES, socket, begin);
}

/** Returns the state of the queues by kind of work. */
export function admissionStats(): Record<string, AdmissionStats> {
  return { handshake: HANDSHAKES.stats, request: REQUESTS.stats };
}
