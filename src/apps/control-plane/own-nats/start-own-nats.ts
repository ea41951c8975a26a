import { existsSync } from "node:fs";
import { join } from "node:path";
import { parseJoinToken, readJoinToken } from "../../../identity/core/token-text.ts";
import { bucketNamesOf } from "../../../replication/bus/cluster-bus.ts";
import { hostOf, isWildcard, joinHostPort, splitHostPort } from "../../../shared/core/host-port.ts";
import { MeshError } from "../../../shared/core/mesh-error.ts";
import { lockFolder } from "../../../shared/files/folder-lock.ts";
import { assertSupportedStateDir } from "../../../shared/files/formats.ts";
import { makeFolder } from "../../../shared/files/make-folder.ts";
import { storageFailedError } from "../../../shared/files/storage-error.ts";
import type { Log } from "../../../shared/log/log.ts";
import { findNatsProgram } from "../../../shared/nats/nats-program.ts";
import { systemNetwork } from "../../../shared/network/local-network.ts";
import type { CleanupStack } from "../../../shared/process/cleanup-stack.ts";
import { systemClock as clock } from "../../../shared/timing/system-clock.ts";
import type { ServerConfig } from "../config.ts";
import { ThreadSigner } from "../identity/io/certificates/thread-signer.ts";
import type { ClusterCa } from "../identity/io/cluster-ca.ts";
import { isInitialised, readOwnNatsMember } from "../identity/io/state/signed-authority.ts";
import { checkNoStandaloneFile, loadInitialResources } from "../resources/io/open-store.ts";
import { hasRunInCluster } from "./io/cluster-history.ts";
import { issueNatsCredentials } from "./io/credentials.ts";
import { saveIsAddressLocal, sourceAddressToPeers } from "./io/own-address.ts";
import { type OwnNatsReplica, startSelfManaged } from "./io/self-managed-replica.ts";
import { toStreamContent } from "./io/stream-copy.ts";

/** The settings for the replica's NATS server, validated before the join token is consumed. */
export interface OwnNatsPlan {
  readonly stateDir: string;
  readonly program: string;
  readonly configured: string | undefined;
}

export interface OwnNatsContext {
  readonly config: ServerConfig;
  readonly env: Readonly<Record<string, string | undefined>>;
  readonly log: Log;
  readonly cleanup: CleanupStack;
  readonly ownNatsPlan?: OwnNatsPlan;
  readonly ca?: ClusterCa | undefined;
}

/** Finds nats-server and the address that a join announces. Does nothing for a replica that runs no NATS server. @throws MeshError */
export async function planOwnNats({
  config,
  env,
}: OwnNatsContext): Promise<{ config: ServerConfig; ownNatsPlan?: OwnNatsPlan }> {
  const { stateDir, nats, join: token, natsProgram } = config;
  if (stateDir === undefined || nats !== undefined) return { config };
  const natsMember = readOwnNatsMember(stateDir);
  if (natsMember === undefined && (token === undefined || isInitialised(stateDir)))
    return { config };
  if (natsMember === undefined) checkNoStandaloneFile(stateDir);
  const isNewCluster = natsMember?.others.length === 0 && !hasRunInCluster(stateDir);
  const program = await findNatsProgram(natsProgram, env["PATH"], isNewCluster);
  const configured = configuredAddress(config, natsMember?.address);
  const advertise =
    configured ?? (natsMember ? natsMember.address || config.listen : await joiningAddress(config));
  return { config: { ...config, advertise }, ownNatsPlan: { stateDir, program, configured } };
}

function configuredAddress({ advertise, listen }: ServerConfig, stored = ""): string | undefined {
  if (advertise !== undefined || !isWildcard(listen)) return advertise ?? listen;
  const { port } = splitHostPort(listen);
  return stored === "" || splitHostPort(stored).port === port
    ? undefined
    : joinHostPort(hostOf(stored), port);
}

async function joiningAddress({ join: token = "", listen }: ServerConfig): Promise<string> {
  const host = await sourceAddressToPeers(readJoinToken(token).addresses, systemNetwork).catch(
    (cause: Error) => {
      const message = `${cause.message}; this replica finds its own address once the network is up, or takes it from --advertise`;
      throw new MeshError("UNREACHABLE", message, { cause });
    },
  );
  return joinHostPort(host, splitHostPort(listen).port);
}

/** @throws MeshError */
export async function startOwnNats({
  config,
  ownNatsPlan: plan,
  ca,
  log,
  cleanup,
}: OwnNatsContext): Promise<{ config: ServerConfig; ownNats?: OwnNatsReplica }> {
  if (plan === undefined || ca === undefined) return { config };
  const { listen, replicaId, cluster: named, join: token } = config;
  const { stateDir } = plan;
  const { cluster = named } = ca.shared.current.authority.nats ?? {};
  if (![cluster, "weir"].includes(named))
    throw new MeshError(
      "INVALID_ARGUMENT",
      `this cluster is named ${cluster}; leave out --cluster`,
    );
  warnOfUnusedToken(token, stateDir, ca, log);
  const credentialsFor = (key: string, address: string) => {
    const own = [address, listen].filter((one) => !isWildcard(one)).map(hostOf);
    const hosts = [...new Set(["127.0.0.1", "::1", ...own])];
    const signer = new ThreadSigner();
    return issueNatsCredentials(ca.shared.current, key, hosts, signer.sign).finally(() =>
      signer.stop(),
    );
  };
  const founding = async () => {
    const unlock = lockFolder(stateDir);
    const saved = await loadInitialResources(stateDir, clock, (reason) =>
      log.error({}, reason),
    ).finally(unlock);
    if (saved === undefined || saved.revisions.length === 0) return undefined;
    return toStreamContent(saved, bucketNamesOf(cluster).policies, ca.valueSigner);
  };
  assertSupportedStateDir(stateDir);
  const folder = prepareFolder(stateDir, ca);
  cleanup.defer(lockFolder(folder));
  const options = { ...plan, ca, replicaId, folder, listen, clock, log, credentialsFor, founding };
  return { config: { ...config, cluster }, ownNats: await startSelfManaged(options, cleanup) };
}

function prepareFolder(stateDir: string, { shared }: ClusterCa): string {
  const folder = join(stateDir, "nats");
  const member = shared.current.authority.replicas.find((one) => shared.isOwn(one))?.nats;
  try {
    makeFolder(folder);
    // A join or rebuild has just chosen a new address, so record again whether the address is a local one.
    if (member !== undefined && !existsSync(join(folder, member.name)))
      saveIsAddressLocal(stateDir, systemNetwork.has(hostOf(member.address)));
  } catch (error) {
    throw storageFailedError("create", folder, error);
  }
  return folder;
}

/** Warns if --join is ignored. Otherwise a revoked replica that cannot reach its peers would seem to have rejoined. */
function warnOfUnusedToken(token = "", stateDir: string, { shared }: ClusterCa, log: Log): void {
  const { id } = parseJoinToken(token) ?? {};
  const { replicas } = shared.current.authority;
  if (id === undefined || replicas.some((one) => shared.isOwn(one) && one.holder.startsWith(id)))
    return;
  log.warn(
    {},
    `the token of --join is not used, because ${stateDir} holds a replica already. If that was revoked, stop it, empty the folder, and start again`,
  );
}
