import "./node-version.ts";
import type { Server } from "node:http";
import { hostname } from "node:os";
import { callerServices } from "../../client/caller-services.ts";
import { defaultListWaitMs, defaultMaxOutageMs } from "../../client/default-drain.ts";
import { openEndpointFile } from "../../client/endpoint-file/endpoint-file.ts";
import type { AgentSnapshotStore } from "../../client/last-known-good.ts";
import { proberByKind } from "../../client/prober-by-kind.ts";
import { createClientDependencies } from "../../client/system-dependencies.ts";
import { openJoinedIdentity } from "../../identity/joined-identity.ts";
import type { IdentityHandle } from "../../identity/member/open-identity.ts";
import { TlsDialer } from "../../identity/tls/endpoint-tls.ts";
import { createHandshakeProber } from "../../identity/tls/handshake-prober.ts";
import type { EndpointPools } from "../../proxy/relay/endpoint-pools.ts";
import { ChannelBalancer } from "../../proxy/upstream/channel-balancer.ts";
import { setRulePatternEngine } from "../../routing/schema/linear-regexp.ts";
import { MeshError } from "../../shared/core/mesh-error.ts";
import { hostPartOfId } from "../../shared/core/names.ts";
import { AdmissionQueues } from "../../shared/listener/admission.ts";
import type { Log } from "../../shared/log/log.ts";
import { createPinoLog } from "../../shared/log/pino-log.ts";
import { systemNetwork } from "../../shared/network/local-network.ts";
import { grpcProber } from "../../shared/probe/grpc-prober.ts";
import { httpProber } from "../../shared/probe/http-prober.ts";
import { tcpProber } from "../../shared/probe/tcp-prober.ts";
import { isInContainer } from "../../shared/process/container-main.ts";
import { waitForStopSignal } from "../../shared/process/stop-signals.ts";
import { systemClock } from "../../shared/timing/system-clock.ts";
import { createSessionSigner } from "../../shared/tls/session-signer.ts";
import { withIgnoredSettingsLog } from "./ignored-settings.ts";
import { registerGrpcMesh } from "./io/grpc/mesh-scheme.ts";
import { createLoadReportInterceptor, type ServerInterceptor } from "./io/grpc/report-load.ts";
import { captureHostDispatcher } from "./io/http/host-dispatcher.ts";
import { MeshDispatcher } from "./io/http/mesh-dispatcher.ts";
import { type MeshFetch, meshFetch } from "./io/http/mesh-fetch.ts";
import { enableHttpLoadReports } from "./io/http/report-load.ts";
import { UpstreamPools } from "./io/http/upstream-pools.ts";
import { clusterWorkerHost } from "./io/workers/cluster-worker.ts";
import { type HttpClients, type MeshDependencies, OpenMesh } from "./mesh.ts";
import { inOwnNamespace, type MeshConfig, type MeshSettings, meshConfigFrom } from "./options.ts";
import { pm2KillTimeoutMs } from "./pm2.ts";
import { LinearPattern } from "./regexp/linear-pattern.ts";
import { PortRequestCounters } from "./served-ports.ts";
import { VERSION } from "./version.ts";

export type { RegistrationView } from "../../client/local-registration.ts";
export type { InstanceOptions } from "./options.ts";
export type { Pick } from "./pick.ts";
export type { PickOptions } from "./picker.ts";
export type { Registration } from "./registration.ts";
export { MeshError };

/** A control plane responds in milliseconds. The timeout is long in case the control plane is still starting. */
const CONNECT_TIMEOUT_MS = 10_000;

const servedPorts = new PortRequestCounters();

export interface ConnectOptions extends MeshSettings {
  /** How long to wait for a control plane, in milliseconds. Defaults to 10 s. */
  readonly timeoutMs?: number;
  /** Aborts the wait. Use `close` to end an open mesh. */
  readonly signal?: AbortSignal;
  /** The logger. By default, warnings and errors are written to stderr as JSON lines. */
  readonly log?: Log;
}

/** An open connection to the mesh. */
export type Mesh = OpenMesh<MeshFetch>;

export const Mesh = {
  /**
   * Joins the mesh: watches its services and balances the requests of this process over their
   * endpoints directly, without an agent in between.
   *
   * @throws MeshError INVALID_ARGUMENT that names each invalid option, UNREACHABLE, TIMEOUT,
   *   UNAUTHENTICATED or PERMISSION_DENIED.
   */
  async connect(options: ConnectOptions = {}): Promise<Mesh> {
    const { timeoutMs = CONNECT_TIMEOUT_MS, signal, log, ...settings } = options;
    signal?.throwIfAborted();
    setRulePatternEngine((source) => new LinearPattern(source));
    const given = meshConfigFrom(settings, process.env);
    const level = process.env["WEIR_LOG_LEVEL"] ?? "warn";
    const ownLog = log ?? createPinoLog(level, "weir-mesh");
    const joined = await openJoinedIdentity(given, ownLog, timeoutMs);
    let config = { ...given, controlPlane: joined?.controlPlane ?? given.controlPlane };
    try {
      config = inOwnNamespace(config, callerServices(joined?.identity, config));
    } catch (error) {
      await joined?.stop();
      throw error;
    }
    const deps = meshDependencies(config, ownLog, joined);
    const mesh = new OpenMesh(config, config.id === "" ? newId() : config.id, deps);
    await mesh.open(timeoutMs, signal);
    return mesh;
  },
};

/**
 * Makes an HTTP server report its load in its responses to agents and programs that request it, so that they can prefer
 * the instance with the fewest requests from all clients. Express: `reportLoad(app.listen(80))`; Fastify:
 * `reportLoad(app.server)`. If this process registers the instance, the control plane also receives the server's
 * statistics.
 */
export function reportLoad(server: Pick<Server, "prependListener">): void {
  enableHttpLoadReports(server, systemClock, servedPorts.counterAt);
}

/**
 * Makes a gRPC server report its load: `new Server({ interceptors: [reportLoadInterceptor()] })`. gRPC's own
 * `weighted_round_robin` policy also reads these reports.
 */
export function reportLoadInterceptor(): ServerInterceptor {
  return createLoadReportInterceptor(systemClock, servedPorts.counterAt);
}

function meshDependencies(
  config: MeshConfig,
  log: Log,
  joined: IdentityHandle | undefined,
): MeshDependencies<MeshFetch> {
  const { tls, token, tokenFile, insecure } = config;
  const member = joined?.identity;
  const access = { ...tls, token, tokenFile, insecure, member, program: "library" } as const;
  const client = createClientDependencies(access, VERSION, log);
  const { random } = client;
  const dialer = new TlsDialer(member);
  const pools = new UpstreamPools(dialer);
  const admission = new AdmissionQueues();
  const filterPools = new Set<EndpointPools>();
  return {
    ...client,
    hostName,
    identity: member,
    // Loaded on demand, because programs without an identity rarely need the relay.
    openListeners: async (all, isShared) =>
      (await import("./io/inbound.ts")).openListeners(all, member, admission, isShared),
    openFilters:
      member &&
      (async () => {
        const opened = (await import("./io/inbound.ts")).openFilters(member, config.stateDir);
        filterPools.add(opened.pools);
        const close = (): void => {
          filterPools.delete(opened.pools);
          opened.pools.destroy();
        };
        return { deps: opened.deps, close };
      }),
    workerHost: clusterWorkerHost(),
    killTimeoutMs: pm2KillTimeoutMs(process.env),
    // An application often runs below npm or a cluster's primary. systemd sets this variable for the processes that it stops.
    listWaitMs: defaultListWaitMs(process.env, isInContainer() && !process.env["INVOCATION_ID"]),
    maxOutageMs: defaultMaxOutageMs(),
    release: joined?.stop,
    servedPorts,
    stopSignal: () => waitForStopSignal(["SIGINT", "SIGTERM"]),
    network: systemNetwork,
    prober: proberByKind({ http: httpProber, tcp: tcpProber, grpc: grpcProber }),
    handshakeProber: createHandshakeProber(dialer),
    lastKnownGood:
      config.stateDir === ""
        ? NO_LAST_KNOWN_GOOD
        : openEndpointFile(config.stateDir, "stateDir", systemClock, log, member),
    signer: createSessionSigner(config.sessionKeyFile),
    retirePool: (key) => {
      pools.retire(key);
      for (const other of filterPools) other.retire(key);
    },
    cutPool: (key, why, graceMs) => pools.cut(key, why, graceMs),
    openHttp: (handler, identity): HttpClients<MeshFetch> => {
      const elsewhere = captureHostDispatcher();
      const dispatcher = new MeshDispatcher({ handler, pools, identity, elsewhere });
      return {
        dispatcher,
        fetch: meshFetch(dispatcher),
        refuse: () => dispatcher.refuse(),
        cut: () => dispatcher.cut(),
      };
    },
    openGrpc: (name, { table, caller, ejections }, namespace) => {
      const services = new ChannelBalancer({
        table,
        clock: systemClock,
        random,
        get namespace() {
          return namespace();
        },
        caller,
        ejections,
      });
      return registerGrpcMesh(
        name,
        withIgnoredSettingsLog(services, table, log),
        config.grpc,
        dialer,
      );
    },
  };
}

/** A no-op endpoint cache for programs without `stateDir`, which need the control plane in order to start. */
const NO_LAST_KNOWN_GOOD: AgentSnapshotStore = {
  load: () => undefined,
  save: () => Promise.resolve(),
};

const hostName = hostPartOfId(hostname(), "host");

let meshes = 0;

/** Returns an id that is unique across hosts, processes and the meshes of a process. */
function newId(): string {
  meshes += 1;
  return meshes === 1 ? `${hostName}:${process.pid}` : `${hostName}:${process.pid}:${meshes}`;
}
