import type { ConnectionTracker } from "../../../telemetry/core/connection-tracker.ts";
import { type FailureRun, MOMENT_MS } from "./failure-run.ts";

/**
 * Weighs failed TCP connections against those on which the instance has replied. A client that speaks the wrong
 * protocol, or exceeds a connection limit, fails in the same way as all clients of a broken instance. An idle connection proves nothing.
 */
export class EstablishedConnections {
  readonly #repliedBytes = new WeakMap<FailureRun, number>();

  /** Starts to look for replies. Most runs end within a moment, and are not worth a walk over all connections. */
  observe(run: FailureRun, connections: ConnectionTracker): void {
    if (run.spanMs >= MOMENT_MS && !this.#repliedBytes.has(run))
      this.#repliedBytes.set(run, connections.repliedBytes());
  }

  /** Whether the instance has replied on any connection since the previous call, or else since `observe`. */
  takeReply(run: FailureRun, connections: ConnectionTracker): boolean {
    const repliedBytes = connections.repliedBytes();
    const former = this.#repliedBytes.get(run) ?? repliedBytes;
    this.#repliedBytes.set(run, repliedBytes);
    return repliedBytes > former;
  }
}
