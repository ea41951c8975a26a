import {
  AppliedVersions,
  CALLS_END_WITHIN_MS,
  type EarlierCallsState,
} from "../../../discovery/core/drain-state/applied-versions.ts";
import type { ServiceAgent } from "../../../discovery/core/drain-state/drain-barrier.ts";
import type { RegistrationId } from "../../../shared/core/names.ts";
import type { TopicUpdate, XdsTopic } from "./topic.ts";

export interface SubscriptionOwner {
  readonly agentId: string;
  /** Whether this resource type provides the client's endpoint list. */
  readonly tellsEndpoints: boolean;
  offer(subscription: XdsSubscription): void;
  /** Returns what the client's load reports show about the calls that it started before `sinceMs`. */
  reportedCalls(topic: XdsTopic<XdsSubscription>, sinceMs: number): EarlierCallsState;
  /** Returns why the client lacks the current clusters, routes or listeners, or `""` if it has them. */
  whyNotConfigured(): string;
  nowMs(): number;
}

const NONE: readonly RegistrationId[] = [];

/** The `#firstVersion` of a reconnecting client. It is lower than every real version. */
const RETURNING = -2;

/** The draining processes in one client's endpoint list. Most subscriptions never have any. */
interface Drains {
  /** The draining registrations that serve in the last endpoint list that was sent, because no others exist. */
  readonly sent: readonly RegistrationId[];
  /** The same registrations in the list that the client has acknowledged. */
  kept: readonly RegistrationId[];
  /** The draining registrations that the last endpoint list kept for their sticky sessions. */
  readonly listed: readonly RegistrationId[];
  /** When the client stopped sending sticky requests to each process; `undefined` while it may still send them. */
  readonly leftAtMs: Map<RegistrationId, number | undefined>;
}

/** A stream's subscription to one topic. Keep this object small: each stream has two per service. */
export class XdsSubscription extends AppliedVersions implements ServiceAgent {
  readonly owner: SubscriptionOwner;
  readonly topic: XdsTopic<XdsSubscription>;
  /** The version of the content that the client has or is being sent; `""` for none. */
  contentVersion = "";
  /** The service version that was last sent; -1 before the first response. */
  sentVersion = -1;
  /** The first service version that the client received; -1 if that version made it call draining endpoints. */
  #firstVersion: number | undefined;
  #drains: Drains | undefined;

  /** @param list for a collection, its endpoint list, whose earlier collections may still have calls */
  constructor(
    owner: SubscriptionOwner,
    topic: XdsTopic<XdsSubscription>,
    isReturning: boolean,
    list?: XdsSubscription,
  ) {
    super();
    this.owner = owner;
    this.topic = topic;
    if (isReturning) this.#firstVersion = RETURNING;
    else if (list !== undefined) this.#firstVersion = list.#firstVersion;
  }

  /** Whether the client holds an endpoint list from an earlier stream. */
  get isReturning(): boolean {
    return this.#firstVersion === RETURNING;
  }

  get keepsOldEndpoints(): boolean {
    return this.keptRegistrations.length > 0;
  }

  get keptRegistrations(): readonly RegistrationId[] {
    return this.#drains?.kept ?? NONE;
  }

  get agentId(): string {
    return this.owner.agentId;
  }

  get ackedVersion(): number {
    return this.version;
  }

  /** A client can call the service only after it has received an endpoint list. */
  get mayCall(): boolean {
    return this.owner.tellsEndpoints && (this.isReturning || this.sentVersion >= 0);
  }

  /** Records an update as sent. @returns false if the client already has this content or is receiving it */
  recordSent({ contentVersion, keepsDraining, sessionsAt = NONE }: TopicUpdate): boolean {
    this.sentVersion = this.topic.view?.version ?? 0;
    this.#firstVersion ??= keepsDraining.length > 0 ? -1 : this.sentVersion;
    if (keepsDraining.length + sessionsAt.length > 0 || this.#drains !== undefined) {
      const { kept = NONE, leftAtMs = new Map() } = this.#drains ?? {};
      this.#drains = { sent: keepsDraining, kept, listed: sessionsAt, leftAtMs };
      for (const id of sessionsAt) leftAtMs.set(id, undefined);
    }
    if (contentVersion === this.contentVersion) return false;
    this.contentVersion = contentVersion;
    return true;
  }

  acknowledged(nowMs: number): void {
    this.applied(this.sentVersion, nowMs);
    if (this.#drains === undefined) return;
    const { sent, listed, leftAtMs: left } = this.#drains;
    this.#drains.kept = sent;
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

  /** Always `undefined`, because gRPC libraries do not report in-flight requests per endpoint. */
  inFlightTo(): undefined {
    return undefined;
  }

  callsBefore(version: number): EarlierCallsState {
    // The client never received an earlier version, so it has no earlier calls.
    if ((this.#firstVersion ?? -1) >= version) return "over";
    return callsOfBefore(this, this.sinceMs(version));
  }
}

function callsOfBefore(
  { owner, topic }: XdsSubscription,
  sinceMs: number | undefined,
): EarlierCallsState {
  if (sinceMs === undefined) return "running";
  const reported = owner.reportedCalls(topic, sinceMs);
  if (reported !== "running") return reported;
  return owner.nowMs() - sinceMs >= CALLS_END_WITHIN_MS ? "assumed-over" : "running";
}
