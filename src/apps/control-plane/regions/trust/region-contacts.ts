import { z } from "zod";
import { truncateText } from "../../../../shared/core/text.ts";
import type { Clock } from "../../../../shared/timing/clock.ts";
import { repeatEvery } from "../../../../shared/timing/repeat.ts";
import { BroadcastTopic, type TopicPeers } from "../../topic.ts";
import type { LinkFacts } from "../core/region-state.ts";

const SHARE_MS = 2_000;

const schema = z.object({ heard: z.array(z.string()) });

interface Contact {
  readonly knownAtMs: number;
  heardAtMs?: number;
  /** The last failure at this replica since its last successful exchange. */
  problem?: string | undefined;
}

/** The outcomes of trust exchanges, by link id. */
export class RegionContacts {
  readonly #clock: Clock;
  readonly #unshared = new Set<string>();
  #contacts = new Map<string, Contact>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Tells the other replicas of each contact, because a region may call only one replica. @returns a stop function */
  share(replicaId: string, peers: TopicPeers): () => void {
    const topic = new BroadcastTopic("regions", schema, { replicaId, peers });
    const unsubscribe = topic.subscribe(({ heard }) => {
      for (const id of heard) this.#note(id, { heardAtMs: this.#clock.nowMs() });
    });
    const stop = repeatEvery(this.#clock, SHARE_MS, () => {
      if (this.#unshared.size > 0) topic.publish({ heard: [...this.#unshared] });
      this.#unshared.clear();
    });
    return () => {
      stop();
      unsubscribe();
    };
  }

  of(id: string): Omit<LinkFacts, "trust"> {
    const { heardAtMs, knownAtMs, problem } = this.#contacts.get(id) ?? {};
    const ageOf = (atMs: number | undefined): number | undefined =>
      atMs === undefined ? undefined : Math.round(this.#clock.nowMs() - atMs);
    return { heardMs: ageOf(heardAtMs), knownMs: ageOf(knownAtMs), problem };
  }

  heard(id: string): void {
    this.#note(id, { heardAtMs: this.#clock.nowMs(), problem: undefined });
    this.#unshared.add(id);
  }

  failed(id: string, problem: string): void {
    this.#note(id, { problem: truncateText(problem, 400) });
  }

  /** Sets the links whose outcomes are recorded. */
  track(ids: readonly string[]): void {
    const knownAtMs = this.#clock.nowMs();
    this.#contacts = new Map(ids.map((id) => [id, this.#contacts.get(id) ?? { knownAtMs }]));
    for (const id of this.#unshared) if (!this.#contacts.has(id)) this.#unshared.delete(id);
  }

  #note(id: string, news: Partial<Contact>): void {
    const contact = this.#contacts.get(id);
    if (contact !== undefined) Object.assign(contact, news);
  }
}
