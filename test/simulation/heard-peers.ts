import type { SimTimeline } from "./timeline.ts";

/** The heartbeats that the simulated bus has delivered to one replica. Checks read this instead of asking the replica. */
export class HeardPeers {
  readonly #timeline: SimTimeline;
  /** When each peer's last heartbeat arrived, at any process of this replica. */
  readonly #heardAtMs = new Map<string, number>();
  /** When the current process learned of each peer. A peer on its disk has always been known. */
  #knownSinceMs = new Map<string, number>();

  constructor(timeline: SimTimeline) {
    this.#timeline = timeline;
  }

  /** Records the start of a process. @param saved the peers that are listed on its disk */
  started(saved: readonly string[]): void {
    this.#knownSinceMs = new Map(saved.map((peer) => [peer, Number.NEGATIVE_INFINITY]));
  }

  heard(peer: string): void {
    this.#heardAtMs.set(peer, this.#timeline.nowMs);
    if (!this.knows(peer)) this.#knownSinceMs.set(peer, this.#timeline.nowMs);
  }

  /** Whether the current process can know of the peer, from its disk or from a heartbeat. */
  knows(peer: string): boolean {
    return this.#knownSinceMs.has(peer);
  }

  knownSinceMs(peer: string): number {
    return this.#knownSinceMs.get(peer) ?? Number.POSITIVE_INFINITY;
  }

  heardAtMs(peer: string): number {
    return this.#heardAtMs.get(peer) ?? Number.NEGATIVE_INFINITY;
  }

  silentMs(peer: string): number {
    return this.#timeline.nowMs - this.heardAtMs(peer);
  }
}
