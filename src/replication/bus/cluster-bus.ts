import type { Random } from "../../shared/core/random.ts";
import type { Log } from "../../shared/log/log.ts";
import type { Bus } from "../../shared/nats/bus.ts";
import { ClusterSubjects } from "../../shared/nats/core/subjects.ts";
import type { JetStreamProblem } from "../../shared/nats/jetstream-trouble.ts";
import type { LeaderLeaseStore } from "../../shared/nats/leadership.ts";
import { createNatsLeaseStore } from "../../shared/nats/lease-cell.ts";
import type { NatsDialOptions } from "../../shared/nats/nats-dial.ts";
import type { Clock } from "../../shared/timing/clock.ts";
import type { ClientCertificates } from "../../shared/tls/certificates.ts";
import { ClientCertificateFiles } from "../../shared/tls/client-certificates.ts";
import { NatsBus } from "./nats-bus.ts";

/** With this many configured servers or more, policies have three copies and survive the loss of one server. */
const SERVERS_FOR_QUORUM = 3;

export interface ClusterBusSettings {
  readonly nats: readonly string[];
  readonly cluster: string;
  /** Set if the cluster runs its own NATS servers. The other NATS settings are then empty. */
  readonly own?: Pick<NatsDialOptions, "live" | "certificates"> | undefined;
  readonly natsCreds?: string | undefined;
  readonly natsNkey?: string | undefined;
  readonly natsUser?: string | undefined;
  readonly natsPasswordFile?: string | undefined;
  readonly natsTokenFile?: string | undefined;
  readonly natsCa?: string | undefined;
  readonly natsCert?: string | undefined;
  readonly natsKey?: string | undefined;
  readonly policyCopies?: 1 | 3 | undefined;
}

export interface KvBucketOptions extends NatsDialOptions {
  /** The bucket's name. Weir clusters that share NATS use separate buckets. */
  readonly bucket: string;
  /** The number of NATS servers that keep a copy: 1, or 3 for a NATS cluster. */
  readonly replicas: 1 | 3;
  /** Returns the error from writing the leader's lease, which is written continually, if resources are affected too. */
  readonly leaseTrouble?: () => JetStreamProblem | undefined;
}

export interface ClusterBus {
  readonly bus: Bus;
  readonly subjects: ClusterSubjects;
  /** Options for the store of the cluster's policies, which has its own connection. */
  readonly policies: KvBucketOptions;
  /** The leader's lease, over its own connection. */
  readonly leaseCell: LeaderLeaseStore;
}

export function bucketNamesOf(cluster: string): {
  readonly policies: string;
  readonly leader: string;
} {
  return { policies: `weir-${cluster}-policies`, leader: `weir-${cluster}-leader` };
}

/**
 * Creates a replica's NATS connections, which connect in the background.
 * @param replicaId appears in NATS' monitoring.
 * @throws MeshError INVALID_ARGUMENT that names the unusable setting.
 */
export function openClusterBus(
  settings: ClusterBusSettings,
  replicaId: string,
  { clock, random, log }: { readonly clock: Clock; readonly random: Random; readonly log: Log },
): ClusterBus {
  const subjects = new ClusterSubjects(settings.cluster);
  const options: NatsDialOptions = {
    servers: settings.nats,
    credsFile: settings.natsCreds,
    nkeyFile: settings.natsNkey,
    user: settings.natsUser,
    passwordFile: settings.natsPasswordFile,
    tokenFile: settings.natsTokenFile,
    certificates: certificatesOf(settings, clock, log),
    ...settings.own,
    name: `weir ${replicaId}`,
    inboxPrefix: subjects.inboxPrefix,
    clock,
    random,
  };
  const replicas = settings.policyCopies ?? (settings.nats.length >= SERVERS_FOR_QUORUM ? 3 : 1);
  const buckets = bucketNamesOf(settings.cluster);
  const leaseCell = createNatsLeaseStore({
    ...options,
    bucket: buckets.leader,
    job: "policies",
    replicas,
  });
  return {
    bus: new NatsBus({ ...options, log }),
    subjects,
    policies: {
      ...options,
      bucket: buckets.policies,
      replicas,
      leaseTrouble: leaseCell.storageTrouble,
    },
    leaseCell,
  };
}

function certificatesOf(
  { natsCa, natsCert, natsKey }: ClusterBusSettings,
  clock: Clock,
  log: Log,
): ClientCertificates | undefined {
  if (natsCa === undefined && natsCert === undefined) return undefined;
  return new ClientCertificateFiles({ ca: natsCa, cert: natsCert, key: natsKey }, clock, log);
}
