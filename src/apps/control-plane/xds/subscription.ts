import type { ServiceAgent } from "../../../core/drains/drain-barrier.ts";
import {
  AppliedVersions,
  CALLS_END_WITHIN_MS,
  type EarlierCalls,
} from "../../../core/drains/quiet-client.ts";
import type { RegistrationId } from "../../../core/model/names.ts";
import type { Topic, TopicUpdate } from "./topic.ts";

/** What a stream follows of one type, as its subscriptions know it. */
export interface SubscriptionOwner {
  readonly agentId: string;
  /** Whether the client learns from this type which endpoints it may call. */
  readonly tellsEndpoints: boolean;
  /** The topic changed. */
  offer(subscription: XdsSubscription): void;
  /** Whether the client had no request under way to the cluster at some time since. */
  wasIdleSince(cluster: string, sinceMs: number): boolean;
  /** Why the client lacks the present clusters, routes or listeners; `""` when it has them. */
  whyNotConfigured(): string;
  nowMs(): number;
}

const NONE: readonly RegistrationId[] = [];

/** In place of a first version: older than all. */
const RETURNING = -2;

/** What a client has of processes that drain. Most never have any. */
interface Drains {
  /** Whether the list that it was sent last has them, because there are no others. */
  readonly isSent: boolean;
  /** The same of the list that it has applied. */
  isHolding: boolean;
  /** Those that it was sent last for their sessions. */
  readonly listed: readonly RegistrationId[];
  /** Since when it has sent no session to each; `undefined` while it may. */
  readonly leftAtMs: Map<RegistrationId, number | undefined>;
}

/** A stream's cursor in one topic. A stream has two for each service, so every field counts. */
export class XdsSubscription extends AppliedVersions implements ServiceAgent {
  readonly owner: SubscriptionOwner;
  readonly topic: Topic<XdsSubscription>;
  /** Of the content that the client has, or is being sent; `""` for none. */
  contentVersion = "";
  /** The service's version with that content; -1 before the first answer. */
  sentVersion = -1;
  /** The service's version when the client heard of it first. */
  #firstVersion: number | undefined;
  #drains: Drains | undefined;

  constructor(owner: SubscriptionOwner, topic: Topic<XdsSubscription>, isReturning: boolean) {
    super();
    this.owner = owner;
    this.topic = topic;
    if (isReturning) this.#firstVersion = RETURNING;
  }

  /** The client has a list of an earlier stream. */
  get isReturning(): boolean {
    return this.#firstVersion === RETURNING;
  }

  get isHolding(): boolean {
    return this.#drains?.isHolding === true;
  }

  get agentId(): string {
    return this.owner.agentId;
  }

  get ackedVersion(): number {
    return this.version;
  }

  /** Whether the client may call endpoints of the service: not before its first list. */
  get mayCall(): boolean {
    return this.owner.tellsEndpoints && (this.isReturning || this.sentVersion >= 0);
  }

  /** @returns whether the client needs it: it has this content already, or is getting it */
  sending({ contentVersion, keepsDraining, sessionsAt = NONE }: TopicUpdate): boolean {
    this.sentVersion = this.topic.view?.version ?? 0;
    if (!keepsDraining) this.#firstVersion ??= this.sentVersion;
    if (keepsDraining || sessionsAt.length > 0 || this.#drains !== undefined) {
      const { isHolding = false, leftAtMs = new Map() } = this.#drains ?? {};
      this.#drains = { isSent: keepsDraining, isHolding, listed: sessionsAt, leftAtMs };
      for (const id of sessionsAt) leftAtMs.set(id, undefined);
    }
    if (contentVersion === this.contentVersion) return false;
    this.contentVersion = contentVersion;
    return true;
  }

  /** The client goes by what it was sent last. */
  acknowledged(nowMs: number): void {
    this.applied(this.sentVersion, nowMs);
    if (this.#drains === undefined) return;
    const { isSent, listed, leftAtMs: left } = this.#drains;
    this.#drains.isHolding = isSent;
    for (const [id, atMs] of left) {
      if (atMs === undefined && !listed.includes(id)) left.set(id, nowMs);
      else if (nowMs - (atMs ?? nowMs) >= CALLS_END_WITHIN_MS) left.delete(id);
    }
  }

  hasSessionsAt(id: RegistrationId): boolean {
    const left = this.#drains?.leftAtMs;
    return left?.has(id) === true && callsOfBefore(this, left.get(id)) === "running";
  }

  whyNotConfigured(): string {
    return this.owner.whyNotConfigured();
  }

  /** Libraries do not report what they have at a single endpoint. */
  inFlightTo(): undefined {
    return undefined;
  }

  callsBefore(version: number): EarlierCalls {
    // It never heard of what was there before.
    if ((this.#firstVersion ?? -1) >= version) return "over";
    return callsOfBefore(this, this.sinceMs(version));
  }
}

function callsOfBefore(
  { owner, topic }: XdsSubscription,
  sinceMs: number | undefined,
): EarlierCalls {
  if (sinceMs === undefined) return "running";
  if (owner.wasIdleSince(topic.cluster, sinceMs)) return "over";
  return owner.nowMs() - sinceMs >= CALLS_END_WITHIN_MS ? "assumed-over" : "running";
}
