import { z } from "zod";
import type { PolicyStoreState } from "../../../shared/nats/policy-store.ts";
import type { Clock } from "../../../shared/timing/clock.ts";
import { repeatEvery } from "../../../shared/timing/repeat.ts";
import { BroadcastTopic, type TopicPeers } from "../topic.ts";
import type { ResourceStore } from "./resource-store.ts";

export const DIGEST_INTERVAL_MS = 10_000;

/** A replica that has missed three digests is assumed to have stopped, or to have no resources. */
const FORGET_AFTER_MS = 3.5 * DIGEST_INTERVAL_MS;

/** A new replica asks a peer for its resource digest within this time of discovering it, before becoming ready. */
const ASK_WITHIN_MS = 250;

const report = z.object({
  replicaId: z.string().max(128),
  digest: z.string().max(16),
  /** JetStream lacks resources that the sender has. */
  isUntrusted: z.boolean().optional(),
  /** Asks the other replicas to send their digests immediately. */
  isRequest: z.boolean().optional(),
});

type Report = z.infer<typeof report>;

interface Difference {
  readonly digests: string;
  readonly atMs: number;
  /** The same pair of digests was seen twice, so the mismatch is not due to a change in flight. */
  readonly isLasting: boolean;
  readonly isUntrusted: boolean;
}

export interface StoreHealthOptions {
  readonly replicaId: string;
  readonly store: ResourceStore;
  readonly delivery: { readonly problem: string };
  readonly clock: Clock;
  readonly peers: TopicPeers | undefined;
  readonly hearsSettledPeer: () => boolean;
  readonly discovery: { readonly isSettled: boolean };
}

/** Extends the store's own state with a check that other replicas have the same resources. */
export class StoreHealth {
  readonly #options: StoreHealthOptions;
  readonly #differences = new Map<string, Difference>();
  /** This replica started without a local copy, so it cannot detect by itself that JetStream has lost data. */
  #isUnconfirmed: boolean;

  constructor(options: StoreHealthOptions) {
    this.#options = options;
    this.#isUnconfirmed = options.store.history.lastRevision === 0;
  }

  /** Explains why this replica's resources may be incomplete and must not be served; otherwise `undefined`. */
  get whyLacking(): string | undefined {
    if (!this.#isUnconfirmed) return undefined;
    const wasRead = this.#options.store.shared?.wasRead;
    const others = [...this.#differences].flatMap(([id, one]) =>
      one.isUntrusted || !wasRead ? [id] : [],
    );
    if (others.length === 0) return undefined;
    return `this replica started with an empty disk, and JetStream has not given it the resources of ${others.join(", ")}; ask one of those, where \`weir check\` says whether JetStream must be repaired`;
  }

  get state(): PolicyStoreState {
    const { store, delivery } = this.#options;
    const { state } = store;
    if (state.problem !== "") return state;
    const others = [...this.#differences].flatMap(([id, { isLasting }]) => (isLasting ? [id] : []));
    if (others.length > 0) {
      const problem = `the resources of this replica differ from those of ${others.join(", ")}. Find the replica whose \`weir get\` is right, and run \`weir restore --to-nats --server ADDRESS\` with its address`;
      return { ...state, problem, problemKind: "replaced" };
    }
    return delivery.problem === ""
      ? state
      : { ...state, problem: delivery.problem, problemKind: "other" };
  }

  /** @returns a function that stops the exchange of digests */
  start(): () => void {
    const { peers, store, clock, replicaId } = this.#options;
    if (peers === undefined || store.shared === undefined) return () => undefined;
    const topic = new BroadcastTopic("resources", report, this.#options);
    const publish = (): void => {
      if (store.history.lastRevision === 0) return;
      const isUntrusted = store.state.problemKind === "replaced";
      topic.publish({ replicaId, digest: store.history.digest(), isUntrusted });
    };
    const unsubscribe = topic.subscribe((heard) =>
      heard.isRequest ? publish() : this.#compare(heard),
    );
    const stopAsking = this.#askPeers(topic);
    const stop = repeatEvery(clock, DIGEST_INTERVAL_MS, () => {
      for (const [id, { atMs }] of this.#differences) {
        if (clock.nowMs() - atMs > FORGET_AFTER_MS) this.#differences.delete(id);
      }
      publish();
    });
    return () => {
      unsubscribe();
      stopAsking();
      stop();
    };
  }

  /** Asks peers for digests. Stops when a digest matches, or when this replica settles without a mismatch. */
  #askPeers(topic: BroadcastTopic<Report>): () => void {
    const { store, clock, replicaId, discovery, hearsSettledPeer } = this.#options;
    let hasAsked = false;
    const stop = repeatEvery(clock, ASK_WITHIN_MS, () => {
      if (discovery.isSettled && this.#differences.size === 0) this.#isUnconfirmed = false;
      if (!this.#isUnconfirmed) return stop();
      if (hasAsked || !hearsSettledPeer()) return;
      hasAsked = true;
      topic.publish({ replicaId, digest: store.history.digest(), isRequest: true });
    });
    return stop;
  }

  #compare({ replicaId, digest, isUntrusted = false }: Report): void {
    const { store, clock } = this.#options;
    const own = store.history.digest();
    const digests = `${own} ${digest}`;
    const former = this.#differences.get(replicaId);
    const atMs = clock.nowMs();
    const isLasting =
      former?.digests === digests &&
      (former.isLasting || atMs - former.atMs > DIGEST_INTERVAL_MS / 2);
    if (isLasting && !former.isLasting) store.shared?.markSuspect();
    if (own === digest) this.#isUnconfirmed = false;
    if (own === digest) this.#differences.delete(replicaId);
    else this.#differences.set(replicaId, { digests, atMs, isLasting, isUntrusted });
  }
}
