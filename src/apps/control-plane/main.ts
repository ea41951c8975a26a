import { weirGrpcServices } from "../../api/grpc/weir-services.ts";
import { updateEncoder } from "../../discovery/wire/update.ts";
import { openRegistryStore } from "../../registry/store/file-registry-store.ts";
import {
  noRegistryStore,
  unwritableRegistryStore,
} from "../../registry/store/no-registry-store.ts";
import { type ClusterBus, openClusterBus } from "../../replication/bus/cluster-bus.ts";
import { LeaderLease } from "../../replication/leader/leader-lease.ts";
import { ReplicationWire } from "../../replication/wire/replication.ts";
import { planReload, type SettingsReloadResult } from "../../shared/config/reload.ts";
import { reloadableKeysOf } from "../../shared/config/setting.ts";
import type { CompatListenerAddresses } from "../../shared/core/compat-listeners.ts";
import { EventCounter } from "../../shared/core/event-counter.ts";
import type { MeshError } from "../../shared/core/mesh-error.ts";
import { RepeatedLogFilter } from "../../shared/core/repeated-messages.ts";
import type { DnsResponseCode } from "../../shared/dns/core/dns-message.ts";
import { FinishedCallCounter } from "../../shared/grpc/server/finished-calls.ts";
import { HealthRegistry } from "../../shared/grpc/server/health.ts";
import { startGrpcServer } from "../../shared/grpc/server/server.ts";
import { startAdminPort } from "../../shared/http/admin-listener.ts";
import { AdmissionQueues } from "../../shared/listener/admission.ts";
import {
  type OpenListenerSecurity,
  openListenerSecurity,
} from "../../shared/listener/open-listener-security.ts";
import type { Log } from "../../shared/log/log.ts";
import { createProgramLog } from "../../shared/log/program-log.ts";
import { systemNameResolver } from "../../shared/network/host-lookup.ts";
import { tcpProber } from "../../shared/probe/tcp-prober.ts";
import { CleanupStack, startWithCleanup } from "../../shared/process/cleanup-stack.ts";
import { reserveOpenFiles } from "../../shared/process/open-files.ts";
import { repeatEvery } from "../../shared/timing/repeat.ts";
import { systemClock } from "../../shared/timing/system-clock.ts";
import { trafficCodec } from "../../telemetry/wire/traffic.ts";
import { adminPostRoutes } from "./admin/admin-changes.ts";
import { adminPages, createProbeRoutes } from "./admin/admin-pages.ts";
import { NodeServerHost } from "./admin/node-server-host.ts";
import type { ControlPlaneOptions } from "./assemble.ts";
import { readerSettingsOf } from "./compat/reader-settings.ts";
import { type ServerConfig, schema } from "./config.ts";
import { dashboardFiles } from "./dashboard-files.ts";
import { prepareDefaultStateDir } from "./default-state-dir.ts";
import { RESOURCE_KINDS, runStep, type StartContext, type StartedFeatures } from "./features.ts";
import { openResourceStore, resourceFileOf } from "./resources/io/open-store.ts";
import { resourceService } from "./resources/io/resource-server.ts";
import { describeKind } from "./resources/specs.ts";
import { startControlPlane } from "./start.ts";
import { StateFiles } from "./state-files.ts";
import type { TopicPeers } from "./topic.ts";

/** The interval for updating the gRPC health status. Probes run at most once a second. */
const READINESS_CHECK_MS = 500;

/** Describes the kinds of resource that this release has. */
export function describeKinds(): ReturnType<typeof describeKind>[] {
  return RESOURCE_KINDS.filter(({ scope }) => scope !== "internal").map(describeKind);
}

export interface RunningServer {
  /** The bound `host:port` of the gRPC listener. */
  readonly grpcAddress: string;
  readonly adminAddress: string;
  readonly compatListeners: CompatListenerAddresses;
  readonly isTls: boolean;
  readonly isInitialised: boolean;
  /** `undefined` if the server keeps nothing on disk. */
  readonly stateDir: string | undefined;
  /**
   * Resolves with an exit code if the replica must exit: its id was taken, it was revoked, or it has not joined a
   * strict cluster.
   */
  readonly ended: Promise<number>;
  /** Why `/readyz` fails; empty when the replica is ready. */
  whyNotReady(): string[];
  /** Reloads certificates, tokens and the alarms file. @throws MeshError for an invalid file; the previous values stay */
  reload(wanted?: ServerConfig): SettingsReloadResult;
  /** Disconnects clients, ends streams and writes a final snapshot. */
  stop(): Promise<void>;
}

/** @throws MeshError when it cannot listen or use its state directory */
export function runServer(
  given: ServerConfig,
  softwareVersion: string,
  signal?: AbortSignal,
): Promise<RunningServer> {
  return startWithCleanup(signal, async (cleanup) => {
    const log = createProgramLog({ env: process.env, name: "server", format: given.logFormat });
    reserveOpenFiles(log);
    const security = await cleanup.open(
      () => openListenerSecurity({ ...given, token: process.env["WEIR_TOKEN"] }, systemClock, log),
      (open) => open.stop(),
    );
    const context: StartContext = { config: given, env: process.env, log, cleanup };
    const usable = withUsableStateDir(await runStep("configure", context));
    const started = await runStep("start", usable);
    const server = await startServer(started, softwareVersion, {
      ...security,
      mesh: started.ca?.callers,
    });
    // The cluster name, address and state directory were decided at startup, so a reload must not report them as changed.
    const { cluster, advertise, stateDir } = started.config;
    const completed = (wanted: ServerConfig): ServerConfig => ({
      ...wanted,
      ...(started.ownNats && { cluster, advertise: wanted.advertise ?? advertise }),
      ...(wanted.stateDir === given.stateDir && { stateDir }),
    });
    return { ...server, reload: (wanted) => server.reload(wanted && completed(wanted)) };
  });
}

interface DiskRefusal {
  /** The error for every change that a restart would lose, if the server has no place to keep changes. */
  readonly refusal?: MeshError;
}

/** Lets a server start without its default state directory, as in a read-only container. @throws MeshError */
function withUsableStateDir<Context extends StartContext>(context: Context): Context & DiskRefusal {
  const { config, log } = context;
  if (!config.isStateDirOptional || config.stateDir === undefined) return context;
  const refusal = prepareDefaultStateDir(config.stateDir);
  if (refusal === undefined) return context;
  const diskless = { ...context, config: { ...config, stateDir: undefined } };
  // In a cluster, JetStream keeps the resources, and the other replicas keep the drains.
  if (config.nats !== undefined) return diskless;
  log.warn({}, refusal.message);
  return { ...diskless, refusal };
}

/** Opens the connection to the peers. Returns `undefined` for a standalone replica. */
function clusterOf({
  config,
  log,
  ownNats: own,
  valueSigner,
  secureBus,
}: StartedFeatures): (ClusterBus & TopicPeers) | undefined {
  const { nats = own && [], replicaId } = config;
  if (nats === undefined) return undefined;
  const baseDeps = { clock: systemClock, random: Math.random, log };
  const opened = openClusterBus({ ...config, nats, own: own?.access }, replicaId, baseDeps);
  const policies = { ...opened.policies, signer: valueSigner };
  const refused = refusalLog(log);
  const unreadable = (kind: string): void => refused({ kind, message: "it cannot be read" });
  return { ...opened, policies, unreadable, bus: secureBus(opened.bus) };
}

/** The logger is rate-limited, because any bus client can send a flood. */
function refusalLog(log: Log): (problem: { kind: string; message: string }) => void {
  const logged = new RepeatedLogFilter();
  return ({ kind, message }) => {
    if (logged.isDue(kind, systemClock.nowMs()))
      log.warn({ kind }, `a message on the bus was refused: ${message}`);
  };
}

/** Opens the resource store, and exposes the state files to health checks and backups. @throws MeshError */
function storageOf(
  { config: { stateDir }, refusal, log }: StartedFeatures & DiskRefusal,
  cluster: ClusterBus | undefined,
  stateFiles: StateFiles | undefined,
): Pick<ControlPlaneOptions, "resourceStore" | "fileProblems" | "copyState"> {
  const resourceStore = openResourceStore({
    stateDir,
    refusal,
    clock: systemClock,
    log,
    ...(cluster && { cluster: cluster.policies }),
    onDamage: (reason) => stateFiles?.reportDamage(reason),
  });
  return {
    resourceStore,
    fileProblems: () => stateFiles?.problems ?? [],
    async copyState() {
      const files = await stateFiles?.copy(["snapshot", "alarms", "consul"]);
      return new Map([...(files ?? []), await resourceFileOf(resourceStore)]);
    },
  };
}

/** Starts the replica with its storage and its connection to the peers. @throws MeshError */
function startPlane(
  started: StartedFeatures & DiskRefusal,
  softwareVersion: string,
  { certificates }: OpenListenerSecurity,
  { fenced, stateFiles }: { fenced: (reason: string) => void; stateFiles: StateFiles | undefined },
  cleanup: CleanupStack,
) {
  const { config, log, ca, ownNats, refusal } = started;
  const { stateDir, replicaId, settleAfter, advertise: address = "" } = config;
  const diskless = refusal === undefined ? noRegistryStore : unwritableRegistryStore(refusal);
  const store = stateDir === undefined ? diskless : openRegistryStore(stateDir);
  const calls = new FinishedCallCounter();
  const dnsAnswers = new EventCounter<DnsResponseCode>([]);
  const finishedCalls = () => calls.list();
  const admission = new AdmissionQueues();
  const facts = { admission, finishedCalls, dnsAnswers: dnsAnswers.counts, certificates, ca };
  const host = new NodeServerHost(stateDir, { ...facts, redundancy: ownNats?.redundancy });
  cleanup.defer(() => host.stop());
  const cluster = clusterOf(started);
  cleanup.defer(() => cluster?.bus.close());
  const baseDeps = { replicaId, clock: systemClock, log };
  const lead = cluster && {
    leadership: new LeaderLease({ ...baseDeps, cell: cluster.leaseCell }),
  };
  const plane = startControlPlane({
    ...started,
    ...baseDeps,
    softwareVersion,
    store,
    host,
    ...storageOf(started, cluster, stateFiles),
    encoder: updateEncoder,
    resolver: systemNameResolver,
    settleAfterMs: settleAfter,
    retentionMs: config.retention,
    readers: readerSettingsOf(config),
    fenced,
    peers: () => (address === "" ? [] : [{ replicaId, address }]),
    ...(cluster && {
      cluster: {
        ...cluster,
        codec: new ReplicationWire(config.cluster, refusalLog(log)),
        trafficCodec,
        get address() {
          return ownNats?.address() ?? address;
        },
        random: Math.random,
        prober: tcpProber,
        isRevoked: ownNats?.isRevoked,
        ...lead,
      },
    }),
  });
  cleanup.defer(() => plane.stop());
  const peers = cluster && { ...cluster, ...lead };
  return { plane, host, admission, calls, dnsAnswers, peers };
}

/** @returns a function that stops the updates */
function publishHealth(whyNotReady: () => string[], health: HealthRegistry): () => void {
  const recheck = (): void => health.set(whyNotReady().length === 0);
  recheck();
  return repeatEvery(systemClock, READINESS_CHECK_MS, recheck);
}

/** Validates new settings for one feature. @returns a function that applies them and lists the changed settings */
type PrepareReload = (wanted: ServerConfig) => () => string[];

async function startServer(
  started: StartedFeatures & DiskRefusal,
  softwareVersion: string,
  security: OpenListenerSecurity,
): Promise<RunningServer> {
  const { config, log, cleanup, ca } = started;
  const fence = Promise.withResolvers<string>();
  const stateFiles =
    config.stateDir === undefined ? undefined : new StateFiles(config.stateDir, log);
  // The replica stops first, because it needs the gRPC and admin ports open to disconnect its clients.
  const replica = new CleanupStack();
  cleanup.defer(replica.close);
  const state = { fenced: fence.resolve, stateFiles };
  const { plane, host, admission, calls, dnsAnswers, peers } = startPlane(
    started,
    softwareVersion,
    security,
    state,
    replica,
  );
  const health = new HealthRegistry();
  let isDraining = false;
  const probes = createProbeRoutes(plane, () => isDraining);
  const background = new CleanupStack();
  replica.defer(background.close);
  const reloads: PrepareReload[] = [];
  const onReload = (prepare: PrepareReload): void => void reloads.push(prepare);
  const context = { ...started, plane, peers, stateFiles, background, onReload };
  const { alarms } = await runStep("run", context);
  const pages = { ...probes.pages, ...adminPages(plane, alarms) };
  background.defer(publishHealth(probes.whyNotReady, health));
  const others = [...plane.features.grpc(), resourceService(plane.access.resources)];
  const services = weirGrpcServices({ ...plane.access, health, others, alarms });
  const [changes, files] = [adminPostRoutes(plane.access), dashboardFiles()];
  const { adminHosts, advertise } = config;
  const admin = await cleanup.open(
    () => startAdminPort(config.admin, pages, { security, changes, files, adminHosts, advertise }),
    (port) => port.stop(),
  );
  const grpc = await cleanup.open(
    () => startGrpcServer(config.listen, services, { admission, security, finished: calls }),
    (port) => port.stop(),
  );
  cleanup.defer(() => replica.close().finally(() => health.end()));
  const deps = { admission, security, softwareVersion, dnsAnswers };
  const { compatListeners } = await runStep("listen", { ...context, ...deps });
  cleanup.defer(async () => {
    isDraining = true;
    await background.close();
    health.set(false);
  });
  const isTls = (security.certificates ?? ca) !== undefined;
  const addresses = { grpc: grpc.address, admin: admin.address, ...compatListeners };
  for (const [name, address] of Object.entries(addresses)) {
    host.listens({ name, address, isTls: isTls && name !== "dns" });
  }
  log.info(addresses, "the control plane is up");
  return {
    grpcAddress: grpc.address,
    adminAddress: admin.address,
    compatListeners,
    isTls,
    isInitialised: ca !== undefined,
    stateDir: config.stateDir,
    ended: fence.promise.then(() => 1),
    whyNotReady: probes.whyNotReady,
    reload(wanted = config) {
      const commits = reloads.map((prepare) => prepare(wanted));
      security.reload();
      const { needRestart } = planReload(config, wanted, reloadableKeysOf(schema.shape));
      return { applied: commits.flatMap((commit) => commit()), needRestart };
    },
    stop: cleanup.close,
  };
}
