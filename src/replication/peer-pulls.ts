import type { Registry } from "../registry/core/registry.ts";
import { hasEndedBy } from "../registry/core/tombstones.ts";
import type { OriginPosition } from "../shared/core/version-vector.ts";
import type { Log } from "../shared/log/log.ts";
import type { Bus } from "../shared/nats/bus.ts";
import type { ClusterSubjects } from "../shared/nats/core/subjects.ts";
import type { Clock } from "../shared/timing/clock.ts";
import { BusRequestError } from "./core/bus-request-error.ts";
import { BUCKETS_PER_STEP, listHeld, NO_SUMS } from "./core/differences.ts";
import type {
  ChangeBatch,
  MissingSelection,
  PullChunk,
  PullSelection,
  StateEntry,
} from "./core/messages.ts";
import type { PullKind, PullPlan } from "./core/pull-scheduler.ts";
import type { PullSession } from "./core/pull-session.ts";
import type { RecentChanges } from "./core/recent-changes.ts";
import type { IncomingStateMerger } from "./incoming-states.ts";
import type { LongAbsenceRecovery } from "./long-absence.ts";
import type { PeerSyncState } from "./peer.ts";
import type { ReplicationCodec } from "./wire/replication-codec.ts";

/** The timeout for one chunk, which exceeds a round trip. The pull session retries by itself. */
const PULL_TIMEOUT_MS = 2_000;

const BYTES_PER_HASH = 8;

export interface PeerPullsOptions {
  readonly bus: Bus;
  readonly codec: ReplicationCodec;
  readonly subjects: ClusterSubjects;
  readonly clock: Clock;
  readonly clusterClock: Clock;
  readonly log: Log;
  readonly registry: Registry;
  readonly selfId: string;
  readonly absence: LongAbsenceRecovery;
  readonly incoming: IncomingStateMerger;
  readonly recent: RecentChanges;
  readonly peers: ReadonlyMap<string, PeerSyncState>;
  readonly peerOf: (replicaId: string) => PeerSyncState | undefined;
  readonly positions: () => OriginPosition[];
  /** The room for a request's content in one message. */
  readonly maxBytes: () => number;
  /** Applies change batches that were buffered until a pull completed. */
  readonly apply: (batches: readonly ChangeBatch[]) => void;
  /** Sends applied changes to agents. */
  readonly publish: () => void;
}

/** One comparison with a peer, over all of its sessions. */
interface Comparison {
  /** A load skips no bucket, and so advances this replica's positions to those of the peer. Any other comparison only checks. */
  readonly isLoad: boolean;
  readonly isFirst: boolean;
  readonly endedAfterHlc: number;
  /** The peer's positions at the first step. */
  known: readonly OriginPosition[];
  /** The differing buckets that are not in `nextSteps` yet. */
  buckets: number[];
  nextSteps: MissingSelection[];
  hasNews: boolean;
  /** Whether it updated known instances that the peer does not own. */
  isSpreading: boolean;
}

export class PeerPulls {
  readonly #options: PeerPullsOptions;
  readonly #comparisons = new WeakMap<PeerSyncState, Comparison>();

  constructor(options: PeerPullsOptions) {
    this.#options = options;
  }

  send(peer: PeerSyncState): void {
    const { bus, codec, subjects, clock } = this.#options;
    const subject = subjects.of("pull", peer.received.replicaId);
    for (const request of peer.catchUp.tick(clock.nowMs(), (kind) => this.#plan(peer, kind))) {
      bus
        .request(subject, codec.encode(request), PULL_TIMEOUT_MS)
        .then((payload) => {
          const chunk = codec.decode(payload);
          if (chunk?.type === "pull-chunk") this.#answered(peer, chunk);
          else peer.catchUp.failed(clock.nowMs());
        })
        .catch((error: unknown) => this.#failed(peer, error));
    }
  }

  #plan(peer: PeerSyncState, kind: PullKind): PullPlan | undefined {
    const { selfId: requester, absence, peers, clock } = this.#options;
    const { sequence: afterSeq, ...origin } = peer.received.position;
    const request = { type: "pull-request", origin, requester } as const;
    if (kind === "changes") {
      // The missing changes may have arrived in the meantime.
      if (!peer.received.isLoaded || peer.received.lag === 0) return undefined;
      return { isLoad: false, begin: () => ({ ...request, want: { kind, afterSeq } }) };
    }
    // The peer's first heartbeat schedules the comparison again.
    if (!peer.hasSentHeartbeat) return undefined;
    const lacksLog = [...peers.values()].some((one) => !one.canFollowLog(clock.nowMs()));
    const isLoad = lacksLog || absence.isOpen;
    return { isLoad, begin: () => ({ ...request, want: this.#beginComparison(peer, isLoad) }) };
  }

  #beginComparison(peer: PeerSyncState, isLoad: boolean): PullSelection {
    const { registry, absence, clusterClock, positions } = this.#options;
    const narrows = !absence.isOpen;
    // A first load takes all tombstones, because they decide which saved instances may be restored.
    const endedAfterHlc =
      narrows && !peer.isNew ? registry.tombstones.keptAfterHlc(clusterClock.wallMs()) : 0;
    const results = { known: [], buckets: [], nextSteps: [], hasNews: false, isSpreading: false };
    this.#comparisons.set(peer, { isLoad, isFirst: peer.isNew, endedAfterHlc, ...results });
    const narrowing = narrows ? { endedAfterHlc, positions: isLoad ? [] : positions() } : undefined;
    const sums = absence.isOpen ? NO_SUMS : registry.tombstones.sumsAfter(endedAfterHlc);
    return { kind: "differences", sums, narrowing };
  }

  #answered(peer: PeerSyncState, chunk: PullChunk): void {
    const { clock, absence, publish } = this.#options;
    const session = peer.catchUp.accept(chunk, clock.nowMs());
    if (session !== undefined) {
      const isOfLog = session.request.want.kind === "changes";
      const comparison = isOfLog ? undefined : this.#comparisons.get(peer);
      // A comparison can bring the whole state, so its chunks are merged as they arrive.
      if (comparison !== undefined) this.#mergeChunk(peer, comparison, session, chunk.entries);
      if (session.isComplete) {
        if (comparison === undefined) this.#followLog(peer, session);
        else this.#takeNextStep(peer, comparison, session);
        if (absence.isOpen) this.#recover(peer, session);
      }
      publish();
    }
    this.send(peer);
  }

  #followLog(peer: PeerSyncState, session: PullSession): void {
    const { incoming, recent } = this.#options;
    const entries = session.entries();
    const position = positionOf(peer, session);
    peer.catchUp.continueWith(undefined);
    for (const entry of entries) incoming.merge(entry, position.replicaId);
    recent.applied(position, entries);
    this.#cover(position);
  }

  #mergeChunk(
    { received: { replicaId } }: PeerSyncState,
    comparison: Comparison,
    { request }: PullSession,
    entries: readonly StateEntry[],
  ): void {
    const { registry, incoming } = this.#options;
    for (const entry of entries) {
      const [ours] = registry.stateOf(entry.service, entry.id);
      // A tombstone that this replica has already dropped would displace a newer one.
      const isOld =
        request.want.kind === "missing" && hasEndedBy(entry.state, comparison.endedAfterHlc);
      if (isOld && ours === undefined) continue;
      if (!incoming.merge(entry, replicaId).isNews) continue;
      comparison.hasNews = true;
      comparison.isSpreading ||= (ours?.attachment?.owner.replicaId ?? replicaId) !== replicaId;
    }
  }

  #takeNextStep(peer: PeerSyncState, comparison: Comparison, session: PullSession): void {
    const { registry, recent, maxBytes } = this.#options;
    if (session.request.want.kind === "differences") {
      const { known, differing } = session;
      comparison.buckets = differing.filter(
        (one) => comparison.isLoad || !recent.isAfter(one, known),
      );
      comparison.known = known;
    }
    if (comparison.nextSteps.length === 0) {
      const buckets = comparison.buckets.splice(0, BUCKETS_PER_STEP);
      comparison.nextSteps = listHeld(registry, buckets, maxBytes() / BYTES_PER_HASH);
    }
    const next = comparison.nextSteps.pop();
    peer.catchUp.continueWith(next);
    if (next === undefined) this.#compared(peer, comparison);
  }

  /** Ends a comparison, whose result includes changes that came from third replicas. */
  #compared(
    peer: PeerSyncState,
    { isLoad, isFirst, known, hasNews, isSpreading }: Comparison,
  ): void {
    const nowMs = this.#options.clock.nowMs();
    for (const position of isLoad ? known : []) this.#cover(position);
    peer.compared(nowMs);
    if (isFirst) peer.loadCount++;
    else if (hasNews) peer.repairCount++;
    if (!isSpreading) return;
    // A third replica's change reached only some replicas. That replica may be gone, so compare with the other peers
    // too.
    if (!isFirst) peer.mismatchCount++;
    for (const other of this.#options.peers.values())
      if (other !== peer && other.isHeard(nowMs)) other.compare(nowMs);
  }

  /** Reports a pull to the recovery from a long absence. A comparison that began before it contains no full list. */
  #recover(peer: PeerSyncState, session: PullSession): void {
    const { absence, clock } = this.#options;
    const { want } = session.request;
    const position = positionOf(peer, session);
    if (want.kind === "changes") absence.changed(position, session.entries());
    else if (want.kind === "differences" && want.sums === NO_SUMS)
      absence.answered(position, session.entries());
    else peer.want("differences", clock.nowMs());
  }

  #cover(position: OriginPosition): void {
    const peer = this.#options.peerOf(position.replicaId);
    if (peer !== undefined) this.#options.apply(peer.received.markMergedUpTo(position));
  }

  #failed(peer: PeerSyncState, error: unknown): void {
    const { log, clock } = this.#options;
    // A timed-out chunk is requested again. Any other error fails the pull immediately.
    if (error instanceof BusRequestError && error.reason === "timeout") return;
    const { replicaId } = peer.received;
    if (!(error instanceof BusRequestError)) log.error({ err: error, replicaId }, "a pull failed");
    peer.catchUp.failed(clock.nowMs());
  }
}

function positionOf({ received }: PeerSyncState, { known }: PullSession): OriginPosition {
  return known.find(({ replicaId }) => replicaId === received.replicaId) ?? received.position;
}
