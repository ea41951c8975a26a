import { bucketNamesOf } from "../../../../replication/bus/cluster-bus.ts";
import type { Log } from "../../../../shared/log/log.ts";
import { ensureLeaseBucket } from "../../../../shared/nats/lease-cell.ts";
import type { Clock } from "../../../../shared/timing/clock.ts";
import { NATS_USERS } from "../core/nats-config.ts";
import { MIN_COPIES } from "../core/redundancy.ts";
import type { DesiredNatsServers, NatsMemberServers } from "./nats-member-servers.ts";
import { bucketRaftGroup, fetchMetaGroup, raftGroupStatusOf } from "./peer-groups.ts";
import { JETSTREAM_TIMEOUT_MS, ResourceStream, type StreamContent } from "./stream-copy.ts";

export interface NatsStepContext {
  readonly servers: NatsMemberServers;
  readonly wanted: DesiredNatsServers;
  readonly cluster: string;
  readonly clock: Clock;
  readonly log: Log;
}

export async function connectToJetStream(
  { servers, wanted, cluster }: NatsStepContext,
  kind: "single" | "cluster",
) {
  const connection = await servers.connect(kind, NATS_USERS[kind], wanted);
  const manager = await connection.jetstreamManager({
    timeout: JETSTREAM_TIMEOUT_MS,
    checkAPI: false,
  });
  const options = {
    bucket: bucketNamesOf(cluster).policies,
    replicas: kind === "single" ? 1 : MIN_COPIES,
  };
  return { connection, manager, resources: new ResourceStream(connection, manager, options) };
}

/**
 * Runs the next idempotent step of the founder's migration from a single NATS server to a cluster
 * (docs/internals/adr/0014-own-nats.md). Writes are paused only after all steps that need all three servers.
 */
export async function advanceMigration(site: NatsStepContext): Promise<void> {
  const { servers, wanted, cluster, clock, log } = site;
  const { connection, manager, resources } = await connectToJetStream(site, "cluster");
  if (wanted.single === "private") {
    const source = await connectToJetStream(site, "single");
    return resources.write(await source.resources.read());
  }
  const { current } = raftGroupStatusOf(
    await fetchMetaGroup(await servers.connect("cluster", NATS_USERS.system, wanted)),
  );
  if (current.length < MIN_COPIES)
    throw new Error(`only ${current.length} NATS servers reach each other`);
  const buckets = bucketNamesOf(cluster);
  await resources.prepare();
  await ensureLeaseBucket(connection, manager, {
    bucket: buckets.leader,
    replicas: MIN_COPIES,
    clock,
  });
  for (const bucket of Object.values(buckets)) {
    if ((await bucketRaftGroup(manager, bucket)).current.length < MIN_COPIES)
      throw new Error(`the bucket ${bucket} is not at ${MIN_COPIES} servers yet`);
  }
  await servers.mark("frozen");
  log.info({}, "three NATS servers are ready; changes wait while the data moves to them");
}

/**
 * Whether this replica's clustered server has the migrated data. Asks the local server, so that the check does not
 * depend on the founder.
 * @param isExpected whether a failed query is an error; false while the cluster is too small to respond
 */
export async function isMigrated(site: NatsStepContext, isExpected: boolean): Promise<boolean> {
  const { resources } = await connectToJetStream(site, "cluster");
  return resources.isFinished().catch((error: unknown) => isExpected && Promise.reject(error));
}

/** Stores the founder's earlier resources. The server stays private, so that no replica creates an empty bucket. */
export async function seedSingleServer(
  site: NatsStepContext,
  content: StreamContent | undefined,
): Promise<void> {
  const { servers, wanted } = site;
  await servers.clearSingle();
  await servers.run(content ? wanted : { ...wanted, single: "off" });
  if (content) await (await connectToJetStream(site, "single")).resources.write(content);
  await servers.mark("seeded");
}
