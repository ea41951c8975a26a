import { withoutPort } from "../../../shared/core/host-port.ts";
import type { MovableStream, StreamTurnover } from "../../../shared/streams/stream-turnover.ts";

export interface ReconnectableStream {
  /** Ends the stream, so that the client reopens it on a new connection. */
  sendAway(): void;
}

/**
 * Tracks xDS connections so that all streams of a connection move to another replica together. Drains use the
 * connection to match a client's load reports to its discovery streams.
 */
export class MovableConnections {
  readonly #turnover: StreamTurnover;
  readonly #byPeer = new Map<string, MovableConnection>();

  constructor(turnover: StreamTurnover) {
    this.#turnover = turnover;
  }

  /** @returns a function to call when the stream has ended. */
  add(peer: string, use: "discovery" | "loads", stream: ReconnectableStream): () => void {
    const connection = this.#byPeer.get(peer) ?? new MovableConnection();
    const { discovery, loads } = connection;
    this.#byPeer.set(peer, connection);
    if (use === "discovery" && discovery.size === 0)
      this.#turnover.opened(connection, "xds", withoutPort(peer));
    connection[use].add(stream);
    return () => {
      if (!connection[use].delete(stream) || discovery.size > 0) return;
      this.#turnover.closed(connection);
      if (loads.size === 0) this.#byPeer.delete(peer);
    };
  }
}

class MovableConnection implements MovableStream {
  readonly discovery = new Set<ReconnectableStream>();
  readonly loads = new Set<ReconnectableStream>();

  /** Ends the streams immediately, because xDS has no drain message and cannot redirect to a replica. */
  drain(): void {
    this.end();
  }

  end(): void {
    for (const stream of [...this.discovery, ...this.loads]) stream.sendAway();
  }
}
