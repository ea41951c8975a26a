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

/** A stream's cursor in one topic. */
export class XdsSubscription implements ServiceAgent {
  readonly owner: SubscriptionOwner;
  readonly topic: Topic<XdsSubscription>;
  /** The client has a list of an earlier stream. */
  readonly isReturning: boolean;
  /** Of the content that the client has, or is being sent; `""` for none. */
  contentVersion = "";
  /** The service's version with that content; -1 before the first answer. */
  sentVersion = -1;
  isHolding = false;
  /** The service's version when the client heard of it first. */
  #firstVersion: number | undefined;
  #keepsDraining = false;
  readonly #applied = new AppliedVersions();
  #sessionsAt: readonly RegistrationId[] = NONE;
  /** Since when the client has sent no session to a draining process; `undefined` while it may. Most have none. */
  #sessionsLeftAtMs: Map<RegistrationId, number | undefined> | undefined;

  constructor(owner: SubscriptionOwner, topic: Topic<XdsSubscription>, isReturning: boolean) {
    this.owner = owner;
    this.topic = topic;
    this.isReturning = isReturning;
  }

  get agentId(): string {
    return this.owner.agentId;
  }

  get ackedVersion(): number {
    return this.#applied.version;
  }

  /** Whether the client may call endpoints of the service: not before its first list. */
  get mayCall(): boolean {
    return this.owner.tellsEndpoints && (this.isReturning || this.sentVersion >= 0);
  }

  /** @returns whether the client needs it: it has this content already, or is getting it */
  sending({ contentVersion, keepsDraining, sessionsAt = NONE }: TopicUpdate): boolean {
    this.sentVersion = this.topic.view?.version ?? 0;
    if (!keepsDraining) this.#firstVersion ??= this.sentVersion;
    this.#keepsDraining = keepsDraining;
    this.#sessionsAt = sessionsAt;
    for (const id of sessionsAt) {
      this.#sessionsLeftAtMs ??= new Map();
      this.#sessionsLeftAtMs.set(id, undefined);
    }
    if (contentVersion === this.contentVersion) return false;
    this.contentVersion = contentVersion;
    return true;
  }

  /** The client goes by what it was sent last. */
  applied(nowMs: number): void {
    this.isHolding = this.#keepsDraining;
    this.#applied.applied(this.sentVersion, nowMs);
    const left = this.#sessionsLeftAtMs;
    if (left === undefined) return;
    for (const [id, atMs] of left) {
      if (atMs === undefined && !this.#sessionsAt.includes(id)) left.set(id, nowMs);
      else if (nowMs - (atMs ?? nowMs) >= CALLS_END_WITHIN_MS) left.delete(id);
    }
  }

  hasSessionsAt(id: RegistrationId): boolean {
    if (this.#sessionsLeftAtMs?.has(id) !== true) return false;
    return this.#callsOfBefore(this.#sessionsLeftAtMs.get(id)) === "running";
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
    if (!this.isReturning && (this.#firstVersion ?? -1) >= version) return "over";
    return this.#callsOfBefore(this.#applied.sinceMs(version));
  }

  #callsOfBefore(sinceMs: number | undefined): EarlierCalls {
    if (sinceMs === undefined) return "running";
    if (this.owner.wasIdleSince(this.topic.cluster, sinceMs)) return "over";
    return this.owner.nowMs() - sinceMs >= CALLS_END_WITHIN_MS ? "assumed-over" : "running";
  }
}
