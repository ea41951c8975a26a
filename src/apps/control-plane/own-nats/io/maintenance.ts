import { bucketNamesOf } from "../../../../replication/bus/cluster-bus.ts";
import { bucketStreamName } from "../../../../shared/nats/kv-bucket.ts";
import type { Authority } from "../../identity/core/authority.ts";
import { natsReplicas, removedNatsServerNames } from "../../identity/core/nats-members.ts";
import { NATS_USERS } from "../core/nats-config.ts";
import { desiredBucketCopies, findDamagedCopy, type RaftGroupStatus } from "../core/redundancy.ts";
import { connectToJetStream, type NatsStepContext } from "./move.ts";
import {
  bucketRaftGroup,
  fetchMetaGroup,
  fetchStreamCopies,
  raftGroupStatusOf,
  removeFormerNatsServer,
} from "./peer-groups.ts";

/** Which NATS servers had the cluster's data at one moment. */
export interface RaftSurvey {
  readonly atMs: number;
  readonly groups: readonly RaftGroupStatus[];
  /** A server that lacks messages although NATS considers it current. */
  readonly damaged: string | undefined;
}

/** Asks NATS which servers have the data. Rejects while any group has no leader. */
export async function surveyRaftGroups(site: NatsStepContext): Promise<RaftSurvey> {
  const { servers, wanted, clock, cluster } = site;
  const atMs = clock.nowMs();
  const system = await servers.connect("cluster", NATS_USERS.system, wanted);
  const meta = raftGroupStatusOf(await fetchMetaGroup(system));
  const { manager } = await connectToJetStream(site, "cluster");
  const buckets = bucketNamesOf(cluster);
  const [resources, leader] = await Promise.all([
    bucketRaftGroup(manager, buckets.policies),
    bucketRaftGroup(manager, buckets.leader),
  ]);
  const damaged = findDamagedCopy(
    await fetchStreamCopies(system, resources.current, buckets.policies),
  );
  const current = resources.current.filter((name) => name !== damaged);
  return { atMs, groups: [meta, { ...resources, current }, leader], damaged };
}

/** Aligns JetStream's servers and copies with the CA state, one change at a time. Acts only on JetStream's leader. */
export async function reconcileMembers(site: NatsStepContext, authority: Authority): Promise<void> {
  const { servers, wanted, cluster, log } = site;
  const system = await servers.connect("cluster", NATS_USERS.system, wanted);
  const meta = await fetchMetaGroup(system);
  if (meta.leader !== servers.name) return;
  const server = await removeFormerNatsServer(system, meta, removedNatsServerNames(authority));
  if (server !== undefined) return log.info({ server }, "a NATS server has left the cluster");
  const copies = desiredBucketCopies(natsReplicas(authority).length, raftGroupStatusOf(meta));
  if (copies === undefined) return;
  const { manager } = await connectToJetStream(site, "cluster");
  for (const bucket of Object.values(bucketNamesOf(cluster))) {
    const group = await bucketRaftGroup(manager, bucket);
    if (group.copies === copies || group.current.length < group.size) continue;
    await manager.streams.update(bucketStreamName(bucket), { num_replicas: copies });
    log.info({ bucket, copies }, "the number of copies of a bucket was changed");
  }
}
