/** The two counters are not read at the same moment, so they can differ by a few packets without a firewall. */
const TOLERANCE = { packets: 2, share: 0.1 };

/** Judges the host's firewall by the packets that arrive from the containers, and the packets that pass it. */
export class FirewallEvidence {
  #isDropping = false;

  /** @param listing what nft prints for the counters since the last call. Without enough traffic, the last verdict stands. */
  isDropping(listing: string): boolean {
    const [arrived = 0, passed = 0] = ["arrived", "passed"].map((name) =>
      Number(new RegExp(`counter ${name} \\{\\s*packets (\\d+)`).exec(listing)?.[1] ?? 0),
    );
    const tolerated = passed === 0 ? 0 : Math.max(TOLERANCE.packets, TOLERANCE.share * arrived);
    if (arrived - passed > tolerated) this.#isDropping = true;
    else if (passed > 0) this.#isDropping = false;
    return this.#isDropping;
  }
}
