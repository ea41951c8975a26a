import type { PeerContact } from "../../../registry/contact.ts";
import type { ClusterMember } from "../../../replication/cluster-status.ts";
import type { Log } from "../../../shared/log/log.ts";
import type { BusMessage } from "../../../shared/nats/bus.ts";
import {
  TAP_COUNT_INTERVAL_MS,
  type TapBatch,
  type TapQuery,
  tapBatchWithGap,
} from "../../../telemetry/core/tap/tap.ts";
import type { TopicPeers } from "../topic.ts";
import { TAP_ANSWER_TIMEOUT_MS } from "./own-agents.ts";
import type { TapCodec } from "./tap-service.ts";

/** The allowance for the bus round trip, added to the time that the other replica waits for its agents. */
const BUS_MS = 1_000;

/** The limit on concurrent polls from other replicas, enough for all taps of five replicas. */
const MAX_ANSWERING = 100;

export interface TapPeerRelayOptions extends TopicPeers {
  readonly replicaId: string;
  readonly codec: TapCodec;
  readonly contact: PeerContact;
  readonly log: Log;
  readonly members: () => readonly ClusterMember[];
}

/** Forwards tap polls to the other replicas, and answers their polls from this replica's agents. */
export class TapPeerRelay {
  readonly #options: TapPeerRelayOptions;
  #answering = 0;

  constructor(options: TapPeerRelayOptions) {
    this.#options = options;
  }

  /** Never rejects: an unreachable replica is reported as a gap in the batch. */
  async poll(query: TapQuery): Promise<TapBatch[]> {
    const { replicaId, contact, members } = this.#options;
    const others = members().filter(({ isSelf }) => !isSelf);
    const live = others.filter(({ state }) => state === "alive" || state === "suspect");
    const batches = await Promise.all(live.map((member) => this.#ask(member, query)));
    if (contact.isCutOff) return [...batches, replicaGapBatch(replicaId, CUT_OFF)];
    if (contact.hearsAll) return batches;
    const silent = others.filter(({ state }) => state === "dead");
    return [
      ...batches,
      ...silent.map(({ id }) => replicaGapBatch(id, "is not heard, so its agents are missing")),
    ];
  }

  /** Answers polls from other replicas, which have already authorized their callers. @returns a stop function */
  serve(pollHere: (query: TapQuery) => Promise<TapBatch>): () => void {
    const { bus, subjects, replicaId, log } = this.#options;
    const subscription = bus.subscribe(subjects.of("tap", replicaId), (message) => {
      this.#answer(message, pollHere).catch((err: unknown) =>
        log.warn({ err }, "the tap of another replica failed"),
      );
    });
    return () => subscription.close();
  }

  async #ask({ id }: ClusterMember, query: TapQuery): Promise<TapBatch> {
    const { bus, subjects, codec } = this.#options;
    const timeoutMs = TAP_ANSWER_TIMEOUT_MS + BUS_MS + (query.counts ? TAP_COUNT_INTERVAL_MS : 0);
    try {
      const reply = await bus.request(subjects.of("tap", id), codec.encodeQuery(query), timeoutMs);
      return codec.decodeBatch(reply);
    } catch {
      return replicaGapBatch(id, "does not answer over NATS, so its agents are missing");
    }
  }

  async #answer(
    message: BusMessage,
    pollHere: (query: TapQuery) => Promise<TapBatch>,
  ): Promise<void> {
    const { codec, replicaId } = this.#options;
    const refuse = (why: string) =>
      message.reply(codec.encodeBatch(replicaGapBatch(replicaId, why)));
    if (this.#answering >= MAX_ANSWERING) {
      refuse(`answers ${MAX_ANSWERING} taps already, so its agents are missing`);
      return;
    }
    const query = codec.decodeQuery(message.payload);
    this.#answering++;
    const batch = await pollHere(query).finally(() => this.#answering--);
    if (!message.reply(codec.encodeBatch(batch)))
      refuse("cannot send what its agents saw: raise the max_payload of NATS");
  }
}

const CUT_OFF = "is cut off, so the agents of other replicas are missing: ask another replica";

function replicaGapBatch(replicaId: string, why: string): TapBatch {
  return tapBatchWithGap(replicaId, "", `replica ${replicaId} ${why}`);
}
