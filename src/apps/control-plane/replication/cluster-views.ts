import { REPLICA_CAPABILITIES } from "../../../core/model/capabilities.ts";
import type { MemberView } from "../../../core/replication/member.ts";
import type { MemberFlags } from "../../../core/replication/messages.ts";
import type { Bus, BusState } from "../../../ports/bus.ts";
import type {
  Agreement,
  ClusterMember,
  ClusterView,
  OrphanCounts,
  ReplicaIdentity,
} from "../../../ports/cluster-view.ts";
import type { Leadership } from "../../../ports/leadership.ts";
import type { MixedReleases } from "./mixed-releases.ts";
import type { Peer } from "./peer.ts";
import type { Replicator } from "./replicator.ts";

interface ClusterParts {
  /** The cluster's. */
  readonly name: string;
  readonly bus: Bus;
  /** Where this replica is reached; `""` when no address is configured. */
  readonly address: string;
  readonly softwareVersion: string;
  readonly replicator: Pick<Replicator, "own" | "peers" | "garbageCount" | "incoming">;
  /** Instances served here that a replica owns. */
  readonly ownedCount: (replicaId: string) => number;
  readonly members: () => readonly MemberView[];
  /** What this replica's own heartbeats report. */
  readonly flags: () => MemberFlags;
  readonly isSynced: () => boolean;
  readonly identity: () => ReplicaIdentity;
  /** `undefined` when orphans are not cared for. */
  readonly orphans: () => OrphanCounts | undefined;
  readonly releases: Pick<MixedReleases, "waiting" | "strays">;
  /** Without it there is no leader. */
  readonly leadership?: Pick<Leadership, "leader">;
}

/** The cluster as operators see it. */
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

  get isSynced(): boolean {
    return this.#parts.isSynced();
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

  members(): readonly ClusterMember[] {
    const { members, replicator } = this.#parts;
    const others = members().map((view) => {
      const { replicaId } = view.origin;
      const quarantinedCount = replicator.incoming.earlyOf(replicaId);
      const ownedCount = this.#parts.ownedCount(replicaId);
      return { ...memberOf(view, replicator.peers.get(replicaId)), ownedCount, quarantinedCount };
    });
    return [this.#self(), ...others.sort((a, b) => (a.id < b.id ? -1 : 1))];
  }

  #self(): ClusterMember {
    const { address, softwareVersion, flags, replicator } = this.#parts;
    const { origin, seq } = replicator.own.log;
    return {
      id: origin.replicaId,
      isSelf: true,
      state: "alive",
      epoch: origin.epoch,
      seq,
      lag: 0,
      agreement: "agrees",
      progress: undefined,
      clockOffsetMs: 0,
      address,
      softwareVersion,
      capabilities: REPLICA_CAPABILITIES,
      flags: flags(),
      ownedCount: this.#parts.ownedCount(origin.replicaId),
      quarantinedCount: 0,
      silentMs: 0,
    };
  }
}

function memberOf(
  view: MemberView,
  peer: Peer | undefined,
): Omit<ClusterMember, "ownedCount" | "quarantinedCount"> {
  const { origin, state, seq, address, softwareVersion, flags, silentMs, clockOffsetMs } = view;
  return {
    ...{ id: origin.replicaId, isSelf: false, state, epoch: origin.epoch, seq },
    lag: peer?.received.lag ?? seq,
    agreement: agreementWith(peer),
    progress: peer?.progress,
    ...{ clockOffsetMs, address, softwareVersion, flags, silentMs },
    capabilities: view.capabilities,
  };
}

function agreementWith(peer: Peer | undefined): Agreement {
  if (peer === undefined) return "unknown";
  return peer.isSynced ? "agrees" : "behind";
}
