import {
  MAX_LISTED_AGENTS,
  type PendingAgentsAnswer,
  type PendingAgentsQuery,
} from "../discovery/core/drain-state/drain-question.ts";
import type { LeaseOutcome } from "../registry/core/lease.ts";
import type { LeaseKey } from "../registry/core/registry.ts";
import { MeshError } from "../shared/core/mesh-error.ts";
import type { ReplicaRun } from "../shared/core/origin.ts";
import type { Log } from "../shared/log/log.ts";
import type { Bus, BusMessage } from "../shared/nats/bus.ts";
import type { ClusterSubjects } from "../shared/nats/core/subjects.ts";
import { BusRequestError } from "./core/bus-request-error.ts";
import {
  MAX_LEASES_PER_CALL,
  type ReplicaCallAnswer,
  type ReplicaCallRequest,
} from "./core/calls.ts";
import type { MemberView } from "./core/tracked-replica.ts";
import type { Peers } from "./peers.ts";
import type { ReplicationCodec } from "./wire/replication-codec.ts";

/** The timeout of a forwarded renewal. A client is waiting, so a slower owner is treated as unreachable. */
const OWNER_TIMEOUT_MS = 2_000;

/** The timeout of a query for pending agents, which is repeated while a drain waits. */
const PENDING_TIMEOUT_MS = 1_000;

/** The number of agents to list if the full reply exceeds the bus's message size limit. */
const FEW_AGENTS = 20;

export interface CallHandlers {
  renew(leases: readonly LeaseKey[]): LeaseOutcome[];
  pending(question: PendingAgentsQuery): PendingAgentsAnswer;
}

export interface OwnerCallsOptions {
  readonly bus: Bus;
  readonly codec: ReplicationCodec;
  readonly subjects: ClusterSubjects;
  readonly origin: ReplicaRun;
  readonly log: Log;
  readonly members: () => readonly MemberView[];
  readonly unmet: Peers["unmet"];
  /** Whether this replica has all records of the reachable replicas. */
  readonly hasReachableRecords: () => boolean;
}

/** Request-reply calls between replicas: forwarded lease renewals, and queries for pending agents. */
export class OwnerCalls implements Peers {
  readonly #options: OwnerCallsOptions;

  constructor(options: OwnerCallsOptions) {
    this.#options = options;
  }

  get hasReachableRecords(): boolean {
    return this.#options.hasReachableRecords();
  }

  members(): readonly MemberView[] {
    return this.#options.members();
  }

  unmet(): ReturnType<Peers["unmet"]> {
    return this.#options.unmet();
  }

  /** Starts handling calls from other replicas. @returns a function that stops handling them */
  serve(handlers: CallHandlers): () => void {
    const { bus, subjects, origin } = this.#options;
    const subject = subjects.of("call", origin.replicaId);
    const subscription = bus.subscribe(subject, (message) => this.#heard(message, handlers));
    return () => subscription.close();
  }

  async renew(
    replicaId: string,
    leases: readonly LeaseKey[],
  ): Promise<readonly LeaseOutcome[] | undefined> {
    const outcomes: LeaseOutcome[] = [];
    for (let from = 0; from < leases.length; from += MAX_LEASES_PER_CALL) {
      const some = leases.slice(from, from + MAX_LEASES_PER_CALL);
      const answer = await this.#askOwner(replicaId, { kind: "renew", leases: some });
      if (answer?.kind !== "renew" || answer.outcomes.length !== some.length) return undefined;
      outcomes.push(...answer.outcomes);
    }
    return outcomes;
  }

  async pending(
    replicaId: string,
    question: PendingAgentsQuery,
  ): Promise<PendingAgentsAnswer | string> {
    const answer = await this.#ask(replicaId, { kind: "pending", question }, PENDING_TIMEOUT_MS);
    if (typeof answer === "string") return answer;
    if (answer.kind === "pending") return answer;
    return answer.kind === "failure"
      ? `the replica reports an error: ${answer.message}`
      : "the replica sent an unexpected answer";
  }

  /** @returns the owner's answer, or `undefined` if the owner is unreachable */
  async #askOwner(
    replicaId: string,
    ask: ReplicaCallRequest,
  ): Promise<ReplicaCallAnswer | undefined> {
    const owner = this.members().find(({ origin }) => origin.replicaId === replicaId);
    if (owner === undefined || owner.state === "dead" || owner.state === "left") return undefined;
    const answer = await this.#ask(replicaId, ask, OWNER_TIMEOUT_MS);
    if (typeof answer !== "string") return answer;
    this.#options.log.warn({ replicaId, ask: ask.kind, why: answer }, "an owner does not answer");
    return undefined;
  }

  /** Never rejects. @returns the reason when there is no answer */
  async #ask(
    replicaId: string,
    ask: ReplicaCallRequest,
    timeoutMs: number,
  ): Promise<ReplicaCallAnswer | string> {
    const { bus, codec, subjects, origin } = this.#options;
    const subject = subjects.of("call", replicaId);
    try {
      const call = codec.encode({ type: "call", origin, ask });
      const reply = codec.decode(await bus.request(subject, call, timeoutMs));
      return reply?.type === "call-reply" ? reply.answer : "the replica's answer cannot be read";
    } catch (error) {
      return error instanceof BusRequestError ? WHY[error.reason] : String(error);
    }
  }

  /** Handles a call from another replica. Never throws into the bus. */
  #heard(message: BusMessage, handlers: CallHandlers): void {
    const call = this.#options.codec.decode(message.payload);
    if (call?.type !== "call") return;
    try {
      const { ask } = call;
      if (ask.kind === "renew") {
        const outcomes = handlers.renew(ask.leases.slice(0, MAX_LEASES_PER_CALL));
        this.#reply(message, { kind: "renew", outcomes });
      } else this.#tellPending(message, handlers.pending(ask.question));
    } catch (error) {
      this.#failed(message, error);
    }
  }

  /** Replies with as many pending agents as fit in one message. The caller mainly needs to know that some exist. */
  #tellPending(message: BusMessage, answer: PendingAgentsAnswer): void {
    const isSent = this.#reply(message, {
      kind: "pending",
      ...shortened(answer, MAX_LISTED_AGENTS),
    });
    if (!isSent) this.#reply(message, { kind: "pending", ...shortened(answer, FEW_AGENTS) });
  }

  #failed(message: BusMessage, error: unknown): void {
    this.#options.log.error({ err: error }, "a call of another replica failed");
    const text = error instanceof MeshError ? error.message : "it failed; its log has the cause";
    this.#reply(message, { kind: "failure", message: text });
  }

  #reply(message: BusMessage, answer: ReplicaCallAnswer): boolean {
    const { codec, origin } = this.#options;
    return message.reply(codec.encode({ type: "call-reply", origin, answer }));
  }
}

function shortened(answer: PendingAgentsAnswer, count: number): PendingAgentsAnswer {
  const { pending, backAgentIds } = answer;
  const moreCount = answer.moreCount + Math.max(0, pending.length - count);
  return {
    ...answer,
    pending: pending.slice(0, count),
    moreCount,
    backAgentIds: backAgentIds.slice(0, count),
  };
}

const WHY: Readonly<Record<BusRequestError["reason"], string>> = {
  "no-responders": "the replica answers no calls, because it is starting or stopping",
  timeout: "the replica did not answer in time",
  disconnected: "this replica is not connected to the bus",
  "too-large": "the bus takes no message of that size; raise its max_payload",
  denied: "the bus forbids it; the log names the permission that is missing",
  overload: "too many requests are under way",
};
