import type { AdminPages } from "../../../api/admin-pages.ts";
import type { ClusterStatus } from "../../../api/registry-service.ts";
import type { ReplicatedMember } from "../../../replication/cluster-view.ts";

/**
 * Builds the body of `/members`: the API's fields plus their legacy aliases.
 * @param cluster `undefined` for a standalone server
 */
export function membersPage(cluster: ClusterStatus | undefined): AdminPages["members"] {
  if (cluster === undefined) return { members: [] };
  const { bus, orphanCount: orphans, unownedCount: unowned } = cluster;
  const lastProblem = bus.lastProblemKind && {
    kind: bus.lastProblemKind,
    message: bus.lastProblem,
  };
  const former = {
    bus: { ...bus, lastProblem },
    busForMs: bus.forMs,
    orphans: { orphans, unowned },
  };
  return { ...cluster, ...former, members: cluster.members.map(withFormerNames) };
}

function withFormerNames({ pulls, ...member }: ReplicatedMember) {
  const { sequence: seq, digest: agreement, instanceCount: ownedCount } = member;
  const { isSettled, isIsolated, isLeaving, isPulling, mismatchCount, gapCount } = member;
  const named = {
    ...member,
    seq,
    agreement,
    ownedCount,
    flags: { isSettled, isIsolated, isLeaving },
  };
  if (pulls === undefined) return named;
  // `from-seq`, `full`, `vector` and `buckets` are legacy names from replication protocol version 1.
  const { changes, differences, loadCount, repairCount } = pulls;
  const pullCounts = {
    changes,
    differences,
    "from-seq": changes,
    full: loadCount,
    vector: differences - loadCount,
    buckets: repairCount,
  };
  return { ...named, progress: { isPulling, mismatchCount, gapCount, agreement, pullCounts } };
}
