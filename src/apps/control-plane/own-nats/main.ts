import { existsSync } from "node:fs";
import { join } from "node:path";
import { parseJoinToken } from "../../../core/identity/token-text.ts";
import { hostOf, isWildcard } from "../../../core/model/host-port.ts";
import { MeshError } from "../../../core/model/mesh-error.ts";
import { bucketsOf } from "../../../io/cluster-bus.ts";
import { lockFolder } from "../../../io/file/folder-lock.ts";
import { refuseLaterState } from "../../../io/file/formats.ts";
import { makeFolder } from "../../../io/file/make-folder.ts";
import { storageFailed } from "../../../io/file/storage-error.ts";
import { systemNetwork } from "../../../io/local-network.ts";
import { findNatsProgram } from "../../../io/nats/nats-program.ts";
import { systemClock as clock } from "../../../io/system-clock.ts";
import type { CleanupStack } from "../../../lifecycle/cleanup-stack.ts";
import type { Log } from "../../../ports/log.ts";
import type { ServerConfig } from "../config.ts";
import { ThreadSigner } from "../identity/io/certificates/thread-signer.ts";
import type { ClusterCa } from "../identity/io/cluster-ca.ts";
import { isInitialised, ownNatsMemberIn } from "../identity/io/state/signed-authority.ts";
import {
  foundingResources,
  hasClusterResources,
  refuseOwnResources,
} from "../resources/io/open-store.ts";
import { credentialsOf } from "./io/credentials.ts";
import { noteAddress, ownAddress } from "./io/own-address.ts";
import { OwnNatsServer } from "./io/own-nats-server.ts";
import { contentOfFile } from "./io/stream-copy.ts";

/** What is found out before a token is spent. */
export interface OwnNatsPlan {
  readonly stateDir: string;
  readonly program: string;
  readonly settings: { readonly advertise: string };
}

/** @returns `undefined` for a replica that runs no NATS server. @throws MeshError */
export async function planOwnNats(
  config: ServerConfig,
  env: Readonly<Record<string, string | undefined>>,
): Promise<OwnNatsPlan | undefined> {
  const { stateDir, listen, nats, join: token, natsProgram } = config;
  if (stateDir === undefined || nats !== undefined) return undefined;
  const natsMember = ownNatsMemberIn(stateDir);
  if (natsMember === undefined && (token === undefined || isInitialised(stateDir)))
    return undefined;
  if (natsMember === undefined) refuseOwnResources(stateDir);
  // A restored replica has no NATS data, but it has the cluster's resources.
  const hasRun = existsSync(join(stateDir, "nats")) || hasClusterResources(stateDir);
  const isNewCluster = natsMember?.others.length === 0 && !hasRun;
  const program = await findNatsProgram(natsProgram, env["PATH"], isNewCluster);
  const advertise =
    config.advertise ?? (await ownAddress({ stateDir, listen, token, natsMember }, systemNetwork));
  return { stateDir, program, settings: { advertise } };
}

/** Starts this replica's NATS server. @throws MeshError */
export async function openOwnNats(
  { listen, replicaId, cluster: named, join: token }: ServerConfig,
  { stateDir, program, settings: { advertise } }: OwnNatsPlan,
  ca: ClusterCa,
  log: Log,
  cleanup: CleanupStack,
): Promise<OwnNatsServer> {
  const { cluster = named } = ca.shared.current.authority.nats ?? {};
  if (![cluster, "weir"].includes(named))
    throw new MeshError(
      "INVALID_ARGUMENT",
      `this cluster is named ${cluster}; leave out --cluster`,
    );
  warnOfUnusedToken(token, stateDir, ca, log);
  const hosts = [
    ...new Set([
      "127.0.0.1",
      "::1",
      ...[advertise, listen].filter((one) => !isWildcard(one)).map(hostOf),
    ]),
  ];
  const credentialsFor = (key: string) => {
    const signer = new ThreadSigner();
    return credentialsOf(ca.shared.current, key, hosts, signer.sign).finally(() => signer.stop());
  };
  const founding = async () => {
    const unlock = lockFolder(stateDir);
    const saved = await foundingResources(stateDir, clock, (reason) =>
      log.error({}, reason),
    ).finally(unlock);
    if (saved === undefined || saved.revisions.length === 0) return undefined;
    return contentOfFile(saved, bucketsOf(cluster).policies, ca.valueSigner);
  };
  refuseLaterState(stateDir);
  const credentials = await credentialsFor(ca.shared.key);
  const folder = join(stateDir, "nats");
  try {
    makeFolder(folder);
    noteAddress(stateDir, advertise, systemNetwork);
  } catch (error) {
    throw storageFailed("create", folder, error);
  }
  const own = { ca, replicaId, folder, program, listen, advertise, clock, log };
  const onStop = lockFolder(folder);
  const server = new OwnNatsServer({ ...own, credentialsFor, founding, onStop }, credentials);
  cleanup.defer(() => server.stop());
  await server.start(cleanup.signal);
  cleanup.signal?.throwIfAborted();
  return server;
}

/** A replica that was revoked while it was stopped does not know that, and would seem to have joined again. */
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
