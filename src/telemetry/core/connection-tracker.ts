import { type CloseReason, type ConnectionCounts, NO_CONNECTIONS } from "./connection-counts.ts";
import type { MeteredConnection } from "./connection-meter.ts";

function isEstablished({ isAsked, isAnswered }: MeteredConnection): boolean {
  return isAsked && isAnswered;
}

/** Counts the connections to a service or an instance. It samples open connections on demand, so relaying bytes costs nothing here. */
export class ConnectionTracker {
  readonly #open = new Set<MeteredConnection>();
  readonly #closed: Record<CloseReason, number> = { ...NO_CONNECTIONS.closed };
  #opened = 0;
  #closedSentBytes = 0;
  #closedReceivedBytes = 0;
  #closedRepliedBytes = 0;

  opened(connection: MeteredConnection): void {
    this.#open.add(connection);
    this.#opened += 1;
  }

  closed(connection: MeteredConnection, reason: CloseReason): void {
    if (!this.#open.delete(connection)) return;
    this.#closed[reason] += 1;
    this.#closedSentBytes += connection.sentBytes;
    this.#closedReceivedBytes += connection.receivedBytes;
    if (isEstablished(connection)) this.#closedRepliedBytes += connection.receivedBytes;
  }

  /** The bytes that the instance has sent on connections on which it has replied, including closed ones. */
  repliedBytes(): number {
    return [...this.#open]
      .filter(isEstablished)
      .reduce((sum, one) => sum + one.receivedBytes, this.#closedRepliedBytes);
  }

  /** Returns the totals since the start, including the bytes of connections that are still open. */
  read(): ConnectionCounts {
    let sentBytes = this.#closedSentBytes;
    let receivedBytes = this.#closedReceivedBytes;
    for (const connection of this.#open) {
      sentBytes += connection.sentBytes;
      receivedBytes += connection.receivedBytes;
    }
    return {
      open: this.#open.size,
      opened: this.#opened,
      sentBytes,
      receivedBytes,
      closed: { ...this.#closed },
    };
  }
}
