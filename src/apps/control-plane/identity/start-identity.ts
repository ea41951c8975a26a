import { hostname } from "node:os";
import { readJoinToken } from "../../../identity/core/token-text.ts";
import { redeemJoinCredential } from "../../../identity/member/enrol.ts";
import { joinCredentialOf } from "../../../identity/member/join-credential.ts";
import { hostOf } from "../../../shared/core/host-port.ts";
import { MeshError } from "../../../shared/core/mesh-error.ts";
import type { ClusterTrust } from "../../../shared/core/trust.ts";
import { findRestoreMark } from "../../../shared/files/restore-mark.ts";
import type { Authorizer } from "../../../shared/listener/authorizer.ts";
import type { Log } from "../../../shared/log/log.ts";
import type { Bus } from "../../../shared/nats/bus.ts";
import type { CleanupStack } from "../../../shared/process/cleanup-stack.ts";
import { SerialQueue } from "../../../shared/timing/serial-queue.ts";
import { systemClock as clock } from "../../../shared/timing/system-clock.ts";
import type { ServerConfig } from "../config.ts";
import type { ValueSigner } from "../resources/resource-store.ts";
import { controllerNames } from "./core/accounts.ts";
import { activeRoot } from "./core/authority.ts";
import { withLinksPaused } from "./core/joined-regions.ts";
import { AuthenticatedBus } from "./io/bus/authenticated-bus.ts";
import { natsPinOf } from "./io/bus/nats-keys.ts";
import { ThreadSigner } from "./io/certificates/thread-signer.ts";
import { ClusterCa, type ClusterCaOptions } from "./io/cluster-ca.ts";
import { persistRecoveredRevocations } from "./io/revocation/recalled-refusals.ts";
import {
  newReplicaKey,
  nextReplicaKey,
  parseVerifiedAuthority,
  type ReplicaFiles,
  readReplicaFiles,
  saveAuthority,
} from "./io/state/signed-authority.ts";
import type { ReplicaKubernetes } from "./kubernetes/replica-kubernetes.ts";
import { UnjoinedReplicaGate } from "./unjoined.ts";

/** The join timeout. Replicas that start together must wait for the first replica and for NATS. */
const JOIN_PATIENCE_MS = 60_000;

/** Each kind of rejected message is logged at most once per interval, because any bus client can send a flood. */
const REFUSAL_LOG_MS = 60_000;

/** What the replica needs from the CA, or from its stand-in on a replica without a CA. */
export interface StartedIdentity {
  readonly ca: ClusterCa | undefined;
  readonly unjoined: UnjoinedReplicaGate | undefined;
  readonly authorizer: Authorizer;
  readonly valueSigner: ValueSigner;
  readonly trust: () => ClusterTrust | undefined;
  readonly controllers: readonly string[];
  readonly secureBus: (bus: Bus) => Bus;
}

export interface IdentityContext {
  readonly config: ServerConfig;
  readonly env: Readonly<Record<string, string | undefined>>;
  readonly log: Log;
  readonly cleanup: CleanupStack;
}

/** Opens the CA, after a join if one is needed. @throws MeshError */
export async function startIdentity(context: IdentityContext): Promise<StartedIdentity> {
  const { config, env, log, cleanup } = context;
  const ca = await cleanup.open(
    () => openClusterCa(config, env, log, cleanup.signal),
    (open) => open?.stop(),
  );
  const standIn = new UnjoinedReplicaGate();
  return {
    ca,
    unjoined: ca === undefined ? standIn : undefined,
    authorizer: ca?.staleStateGate ?? standIn,
    valueSigner: ca?.valueSigner ?? standIn,
    trust: () => ca?.members.trust,
    controllers: controllerNames(config.kubernetesRoles ?? []),
    secureBus: (bus) => authenticated(bus, ca, log),
  };
}

/** Joins first if needed. @returns `undefined` if no CA is configured @throws MeshError */
async function openClusterCa(
  config: ServerConfig,
  env: Readonly<Record<string, string | undefined>>,
  log: Log,
  signal?: AbortSignal,
): Promise<ClusterCa | undefined> {
  const { stateDir } = config;
  if (stateDir === undefined) return undefined;
  const kubernetes = config.kubernetesAccounts
    ? (await import("./kubernetes/replica-kubernetes.ts")).openReplicaKubernetes(config, env, log)
    : undefined;
  let ca: ClusterCa | undefined;
  try {
    const files =
      readReplicaFiles(stateDir) ??
      (await obtainInitialCaFiles(stateDir, config, kubernetes, log, signal));
    if (files === undefined) return undefined;
    ca = newCa(stateDir, config, { files, log, accounts: kubernetes?.accounts });
    ca.onStop(persistRecoveredRevocations(ca.shared, stateDir, log));
    await ca.prepare();
  } catch (error) {
    ca?.stop();
    kubernetes?.stop();
    throw error;
  }
  const { shared } = ca;
  kubernetes?.publishPin(() => shared.current.authority);
  ca.onStop(() => kubernetes?.stop());
  return ca;
}

function newCa(
  stateDir: string,
  config: ServerConfig,
  own: Pick<ClusterCaOptions, "files" | "log" | "accounts">,
): ClusterCa {
  const { replicaId, insecure, tls } = config;
  const writes = new SerialQueue();
  const regionsMark = findRestoreMark(stateDir, "restored-regions");
  const restoredLinks = (regionsMark && own.files.state.authority.regions) ?? [];
  if (restoredLinks.length === 0) regionsMark?.remove();
  return new ClusterCa({
    ...own,
    clock,
    replicaId,
    hosts: hostsOf(config),
    advertise: config.advertise,
    signer: new ThreadSigner(),
    restoreMark: findRestoreMark(stateDir, "restored"),
    restoredLinks,
    allowsStrangers: insecure || tls.cert !== undefined,
    newKey: () => writes.run(() => nextReplicaKey(stateDir)),
    async save(state) {
      await writes.run(() => saveAuthority(stateDir, state));
      if (withLinksPaused(state.authority, restoredLinks) === state.authority)
        regionsMark?.remove();
    },
  });
}

/** Obtains the CA files at the first start, by joining with a token or service account, or by creating the CA. */
async function obtainInitialCaFiles(
  stateDir: string,
  config: ServerConfig,
  kubernetes: ReplicaKubernetes | undefined,
  log: Log,
  signal: AbortSignal | undefined,
): Promise<ReplicaFiles | undefined> {
  const { join, joinTokenFile, replicaId, kubernetesFounder, kubernetesPeers = [] } = config;
  const joinPin =
    join === undefined
      ? await kubernetes?.awaitPin(kubernetesFounder === replicaId, signal)
      : undefined;
  if (kubernetesFounder !== undefined && joinPin === undefined)
    return createFounderCa(stateDir, replicaId, log);
  const token = joinCredentialOf({ join, joinTokenFile, joinPin });
  if (token === undefined) return undefined;
  const addresses = join === undefined ? kubernetesPeers : readJoinToken(join).addresses;
  const key = await newReplicaKey(stateDir);
  const enrolling = { addresses, clock, log, signal, patienceMs: JOIN_PATIENCE_MS };
  const { advertise: address = "" } = config;
  const isOwn = join !== undefined && config.nats === undefined;
  const nats = isOwn ? { address, pin: natsPinOf(key) } : undefined;
  const { authority } = await redeemJoinCredential(token, { key, replicaId, nats }, enrolling);
  const state = parseVerifiedAuthority(authority, token.pin);
  if (state === undefined)
    throw new MeshError("PROTOCOL_VIOLATION", "the CA that the replica sent is not the pinned one");
  await saveAuthority(stateDir, state);
  return { key, state };
}

async function createFounderCa(
  stateDir: string,
  replicaId: string,
  log: Log,
): Promise<ReplicaFiles | undefined> {
  const { LocalAuthority } = await import("./io/state/local-authority.ts");
  const params = {
    trustDomain: "weir",
    mode: "strict",
    leafLifeMs: undefined,
    own: undefined,
    replicaId,
  } as const;
  const { pin } = activeRoot(await new LocalAuthority(stateDir).initialise(params));
  log.info({ audit: "init", pin }, "this replica made the cluster's CA");
  return readReplicaFiles(stateDir);
}

function hostsOf({
  listen,
  admin,
  advertise = listen,
  registryHosts,
  adminHosts,
}: ServerConfig): string[] {
  const hosts = [
    hostname(),
    ...[listen, admin, advertise].map(hostOf),
    ...registryHosts,
    ...adminHosts,
  ];
  const usable = hosts.filter(
    (host) => /^[\w.:-]+$/.test(host) && !["0.0.0.0", "::"].includes(host),
  );
  return ["localhost", "127.0.0.1", "::1", ...usable];
}

function authenticated(bus: Bus, ca: ClusterCa | undefined, log: Log): Bus {
  if (ca === undefined) return bus;
  const saidAtMs = new Map<string, number>();
  const refused = (subject: string, why: string): void => {
    if (clock.nowMs() < (saidAtMs.get(why) ?? -REFUSAL_LOG_MS) + REFUSAL_LOG_MS) return;
    saidAtMs.set(why, clock.nowMs());
    log.warn({ subject }, `a message on the bus was refused: ${why}`);
  };
  return new AuthenticatedBus(bus, { keys: ca.busKeys, clock, refused });
}
