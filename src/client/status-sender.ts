import { EMPTY_STATUS, type LocalStatus, sanitizeStatus } from "../shared/core/status-report.ts";
import type { WatchStream } from "./watch-source.ts";

type StatusStream = Pick<WatchStream, "reportStatus">;

/** Sends an agent's status only if it has changed or the stream is new, so that a steady agent sends nothing. */
export class StatusSender {
  #sequence = 0;
  #sentJson = JSON.stringify(sanitizeStatus(EMPTY_STATUS));
  #stream: StatusStream | undefined;

  /** @returns whether a report was sent */
  send(stream: StatusStream, current: LocalStatus): boolean {
    const status = sanitizeStatus(current);
    const json = JSON.stringify(status);
    const hasReplicaSeenLast = this.#sequence === 0 || stream === this.#stream;
    if (json === this.#sentJson && hasReplicaSeenLast) return false;
    this.#sentJson = json;
    this.#stream = stream;
    stream.reportStatus?.({ ...status, sequence: ++this.#sequence });
    return true;
  }
}
