import { z } from "zod";
import type { Clock } from "../../../ports/clock.ts";
import type { PolicyStoreState } from "../../../ports/policy-store.ts";
import { repeat } from "../../../timing/repeat.ts";
import { Topic, type TopicPeers } from "../topic.ts";
import type { ResourceStore } from "./ports/resource-store.ts";

export const DIGEST_INTERVAL_MS = 10_000;

/** A replica that has missed three digests is gone, or has no resources. */
const FORGET_AFTER_MS = 3.5 * DIGEST_INTERVAL_MS;

const report = z.object({ replicaId: z.string().max(128), digest: z.string().max(16) });

/** Another replica's last digest, which was not this one's. */
interface Difference {
  readonly digests: string;
  readonly atMs: number;
  /** The same two digests met twice, so no change was merely under way. */
  readonly isLasting: boolean;
}

export interface StoreHealthOptions {
  readonly replicaId: string;
  readonly store: ResourceStore;
  readonly delivery: { readonly problem: string };
  readonly clock: Clock;
  readonly peers: TopicPeers | undefined;
}

/** The state of the store, with what it cannot see itself: whether other replicas have the same resources. */
export class StoreHealth {
  readonly #options: StoreHealthOptions;
  readonly #differences = new Map<string, Difference>();

  constructor(options: StoreHealthOptions) {
    this.#options = options;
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

  /** @returns how to stop */
  start(): () => void {
    const { peers, store, clock, replicaId } = this.#options;
    if (peers === undefined || store.shared === undefined) return () => undefined;
    const topic = new Topic("resources", report, this.#options);
    const unsubscribe = topic.subscribe((heard) => this.#compare(heard));
    const stop = repeat(clock, DIGEST_INTERVAL_MS, () => {
      for (const [id, { atMs }] of this.#differences) {
        if (clock.nowMs() - atMs > FORGET_AFTER_MS) this.#differences.delete(id);
      }
      if (store.history.lastRevision === 0) return;
      topic.publish({ replicaId, digest: store.history.digest() });
    });
    return () => {
      unsubscribe();
      stop();
    };
  }

  #compare({ replicaId, digest }: z.infer<typeof report>): void {
    const { store, clock } = this.#options;
    const own = store.history.digest();
    const digests = `${own} ${digest}`;
    const former = this.#differences.get(replicaId);
    const isLasting = former?.digests === digests;
    if (isLasting && !former.isLasting) store.shared?.markSuspect();
    if (own === digest) this.#differences.delete(replicaId);
    else this.#differences.set(replicaId, { digests, atMs: clock.nowMs(), isLasting });
  }
}
