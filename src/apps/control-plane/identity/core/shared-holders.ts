/** How long a sighting of a holder is kept. Members poll twice in this time. */
const RECENT_MS = 60_000;

interface Sighting {
  readonly host: string;
  readonly atMs: number;
  /** The previous host. A quick return to it indicates a copied identity, not a move. */
  readonly formerHost: string;
  readonly sharedAtMs: number;
}

/** Detects identities that were copied along with a machine: their holder calls alternately from two hosts. */
export class CopiedHolderDetector {
  /** The last sighting of each holder, least recently seen first. */
  readonly #seen = new Map<string, Sighting>();

  seen(holder: string, host: string, nowMs: number): void {
    for (const [name, { atMs }] of this.#seen) {
      if (nowMs - atMs <= RECENT_MS) break;
      this.#seen.delete(name);
    }
    const last = this.#seen.get(holder);
    const isElsewhere = last !== undefined && last.host !== host;
    const isBack = isElsewhere && last.formerHost === host;
    const formerHost = isElsewhere ? last.host : (last?.formerHost ?? "");
    const sharedAtMs = isBack ? nowMs : (last?.sharedAtMs ?? Number.NEGATIVE_INFINITY);
    this.#seen.delete(holder);
    this.#seen.set(holder, { host, atMs: nowMs, formerHost, sharedAtMs });
  }

  list(nowMs: number): string[] {
    return [...this.#seen].flatMap(([holder, { sharedAtMs }]) =>
      nowMs - sharedAtMs <= RECENT_MS ? [holder] : [],
    );
  }
}
