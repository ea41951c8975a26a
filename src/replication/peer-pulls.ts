import type { Registry } from "../registry/core/registry.ts";
import { BUCKET_COUNT } from "../registry/core/table-digest.ts";
import type { OriginPosition } from "../shared/core/version-vector.ts";
import type { Log } from "../shared/log/log.ts";
import type { Bus } from "../shared/nats/bus.ts";
import type { ClusterSubjects } from "../shared/nats/core/subjects.ts";
import type { Clock } from "../shared/timing/clock.ts";
import { BusRequestError } from "./core/bus-request-error.ts";
import type { ChangeBatch, PullChunk, PullRequest, PullSelection } from "./core/messages.ts";
import type { PullSession } from "./core/pull-session.ts";
import type { IncomingStateMerger } from "./incoming-states.ts";
import type { LongAbsenceRecovery } from "./long-absence.ts";
import type { PeerSyncState } from "./peer.ts";
import type { ReplicationCodec } from "./wire/replication-codec.ts";

/** The timeout for one chunk, which exceeds a round trip. The pull session retries by itself. */
const PULL_TIMEOUT_MS = 2_000;

export interface PeerPullsOptions {
  readonly bus: Bus;
  readonly codec: ReplicationCodec;
  readonly subjects: ClusterSubjects;
  readonly clock: Clock;
  readonly log: Log;
  readonly registry: Registry;
  readonly selfId: string;
  readonly absence: LongAbsenceRecovery;
  readonly incoming: IncomingStateMerger;
  readonly peerOf: (replicaId: string) => PeerSyncState | undefined;
  readonly heardPeers: () => readonly PeerSyncState[];
  /** Applies change batches that were buffered until a pull completed. */
  readonly apply: (batches: readonly ChangeBatch[]) => void;
  /** Sends applied changes to agents. */
  readonly publish: () => void;
}

export class PeerPulls {
  readonly #options: PeerPullsOptions;

  constructor(options: PeerPullsOptions) {
    this.#options = options;
  }

  send(peer: PeerSyncState): void {
    const { bus, codec, subjects, clock } = this.#options;
    const subject = subjects.of("pull", peer.received.replicaId);
    const requests = peer.catchUp.tick(clock.nowMs(), (kind, session) =>
      this.#requestOf(peer, kind, session),
    );
    for (const request of requests) {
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

  #requestOf(
    peer: PeerSyncState,
    kind: PullSelection["kind"],
    session: number,
  ): PullRequest | undefined {
    const { registry, selfId: requester, absence } = this.#options;
    const { received } = peer;
    // The missing changes have arrived in the meantime.
    if (kind === "changes" && received.lag === 0) return undefined;
    const { sequence: afterSeq, ...origin } = received.position;
    const sums = absence.isOpen ? new Int32Array(2 * BUCKET_COUNT) : registry.digest.sums;
    const want: PullSelection = kind === "changes" ? { kind, afterSeq } : { kind, sums };
    return { type: "pull-request", origin, requester, session, want, chunk: 0 };
  }

  #answered(peer: PeerSyncState, chunk: PullChunk): void {
    const { clock, absence, publish } = this.#options;
    const session = peer.catchUp.accept(chunk, clock.nowMs());
    if (session !== undefined) {
      if (session.request.want.kind === "differences") this.#compared(peer, session);
      else this.#merge(session, peer);
      if (absence.isOpen) this.#recover(peer, session);
      publish();
    }
    this.send(peer);
  }

  /** Reports a pull to the recovery from a long absence. A comparison that began before it contains no full list. */
  #recover(peer: PeerSyncState, session: PullSession): void {
    const { absence, clock } = this.#options;
    const { want } = session.request;
    const position =
      session.known.find(({ replicaId }) => replicaId === peer.received.replicaId) ??
      peer.received.position;
    if (want.kind === "changes") absence.changed(position, session.entries());
    else if (want.sums.every((sum) => sum === 0)) absence.answered(position, session.entries());
    else peer.want("differences", clock.nowMs());
  }

  /** Applies the result of a full comparison with a peer. The result includes changes that came from third replicas. */
  #compared(peer: PeerSyncState, session: PullSession): void {
    const { clock, heardPeers } = this.#options;
    const { isLoaded } = peer.received;
    const isSpreading = this.#merge(session, peer);
    for (const position of session.known) this.#cover(position);
    peer.compared(clock.nowMs());
    if (!isLoaded) peer.loadCount++;
    else if (session.entries().length > 0) peer.repairCount++;
    if (!isSpreading) return;
    // A third replica's change reached only some replicas. That replica may be gone, so compare with the other peers
    // too.
    if (isLoaded) peer.mismatchCount++;
    for (const other of heardPeers()) if (other !== peer) other.compare(clock.nowMs());
  }

  /** @returns whether the pull updated known instances that the peer does not own */
  #merge(session: PullSession, peer: PeerSyncState): boolean {
    const { registry, incoming } = this.#options;
    const { replicaId } = peer.received;
    let isSpreading = false;
    for (const entry of session.entries()) {
      const known = registry.stateOf(entry.service, entry.id)[0]?.attachment?.owner.replicaId;
      const { isNews } = incoming.merge(entry, replicaId);
      if (isNews && known !== undefined && known !== replicaId) isSpreading = true;
    }
    for (const position of session.known)
      if (position.replicaId === replicaId) this.#cover(position);
    return isSpreading;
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
