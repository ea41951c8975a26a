import type { ClusterMember } from "../../../ports/cluster-view.ts";
import type { ClusterStatus } from "../../../ports/registry-service.ts";

/** `/members`. @param cluster `undefined` for a server that runs alone */
export function membersPage(cluster: ClusterStatus | undefined): object {
  if (cluster === undefined) return { members: [] };
  return { ...cluster, members: cluster.members.map(memberJson) };
}

/** Adds the fields that were published with version 1 of the replication protocol, which had four kinds of pulls. */
function memberJson({ progress, ...member }: ClusterMember): object {
  if (progress === undefined) return member;
  const { loadCount, repairCount, ...shown } = progress;
  const { changes, differences } = progress.pullCounts;
  const pullCounts = {
    ...{ changes, differences, "from-seq": changes },
    ...{ full: loadCount, vector: differences - loadCount, buckets: repairCount },
  };
  return { ...member, progress: { ...shown, agreement: member.agreement, pullCounts } };
}
