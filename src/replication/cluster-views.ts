import { REPLICA_CAPABILITIES } from "../shared/core/capabilities.ts";
import type { Bus, BusState } from "../shared/nats/bus.ts";
import type { LeaderElection } from "../shared/nats/leadership.ts";
import type { ClusterMember } from "./cluster-status.ts";
import type {
  ClusterView,
  OrphanCounts,
  ReplicaIdentity,
  ReplicatedMember,
} from "./cluster-view.ts";
import type { MemberFlags } from "./core/messages.ts";
import type { MemberView } from "./core/tracked-replica.ts";
import type { MixedReleases } from "./mixed-releases.ts";
import type { PeerSyncState } from "./peer.ts";
import type { Replicator } from "./replicator.ts";

interface ClusterParts {
  readonly name: string;
  readonly bus: Bus;
  /** This replica's advertised address, or `""` if none is configured. */
  readonly address: string;
  readonly softwareVersion: string;
  readonly replicator: Pick<Replicator, "own" | "peers" | "garbageCount" | "incoming">;
  readonly ownedCount: (replicaId: string) => number;
  readonly members: () => readonly MemberView[];
  readonly flags: () => MemberFlags;
  readonly hasReachableRecords: () => boolean;
  readonly identity: () => ReplicaIdentity;
  /** Returns `undefined` if orphan handling is disabled. */
  readonly orphans: () => OrphanCounts | undefined;
  readonly releases: Pick<MixedReleases, "waiting" | "strays">;
  /** Omitted if the cluster elects no leader. */
  readonly leadership?: Pick<LeaderElection, "leader">;
}

export class ClusterViews implements ClusterView {
  readonly name: string;
  readonly #parts: ClusterParts;

  constructor(parts: ClusterParts) {
    this.name = parts.name;
    this.#parts = parts;
  }

  get bus(): BusState {
    return this.#parts.bus.state;
  }

  /** Whether this replica has all peers' changes. False while isolated, when it cannot know what it missed. */
  get isSynced(): boolean {
    return this.#parts.hasReachableRecords() && !this.#parts.flags().isIsolated;
  }

  get garbageCount(): number {
    return this.#parts.replicator.garbageCount;
  }

  get identity(): ReplicaIdentity {
    return this.#parts.identity();
  }

  get orphans(): OrphanCounts {
    return this.#parts.orphans() ?? { orphans: 0, unowned: 0 };
  }

  get leader(): string {
    return this.#parts.leadership?.leader ?? "";
  }

  get waiting(): ClusterView["waiting"] {
    return this.#parts.releases.waiting;
  }

  get strays(): ClusterView["strays"] {
    return this.#parts.releases.strays;
  }

  members(): readonly ReplicatedMember[] {
    const { members, replicator, address, softwareVersion, flags } = this.#parts;
    const { origin, seq } = replicator.own.log;
    const own = {
      origin,
      seq,
      address,
      softwareVersion,
      flags: flags(),
      capabilities: REPLICA_CAPABILITIES,
    };
    const self = this.#member({ ...own, state: "alive", silentMs: 0, clockOffsetMs: 0 });
    const others = members().map((view) =>
      this.#member(view, replicator.peers.get(view.origin.replicaId)),
    );
    return [
      { ...self, isSelf: true, lag: 0, digest: "agrees" },
      ...others.sort((a, b) => (a.id < b.id ? -1 : 1)),
    ];
  }

  #member(view: ShownMember, peer?: PeerSyncState): ReplicatedMember {
    const {
      origin,
      seq,
      flags,
      state,
      address,
      softwareVersion,
      capabilities,
      silentMs,
      clockOffsetMs,
    } = view;
    const { replicaId: id, epoch } = origin;
    return {
      id,
      isSelf: false,
      state,
      epoch,
      sequence: seq,
      address,
      softwareVersion,
      capabilities,
      silentMs,
      clockOffsetMs,
      isLeaving: flags.isLeaving,
      isIsolated: flags.isIsolated,
      isSettled: flags.isSettled,
      lag: peer?.received.lag ?? seq,
      digest: agreementWith(peer),
      isPulling: peer?.catchUp.isUnderWay ?? false,
      pulls: peer?.pulls,
      mismatchCount: peer?.mismatchCount ?? 0,
      gapCount: peer?.catchUp.counts.changes ?? 0,
      instanceCount: this.#parts.ownedCount(id),
      quarantinedCount: 0,
      futureDatedCount: this.#parts.replicator.incoming.futureDatedCount(id),
    };
  }
}

type ShownMember = Pick<
  MemberView,
  "origin" | "seq" | "flags" | (keyof MemberView & keyof ClusterMember)
>;

function agreementWith(peer: PeerSyncState | undefined): ClusterMember["digest"] {
  if (peer === undefined) return "unknown";
  return peer.isFullyReceived ? "agrees" : "behind";
}
