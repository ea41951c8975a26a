/** Connects the runtime to the operating system and the network. Every role starts with `openRuntime` and `openProxy`. */

import { AGENT_SERVICES } from "../../../api/agent-services.ts";
import type { PartialApi } from "../../../api/control-plane-api.ts";
import type { StreamDependencies } from "../../../client/client-dependencies.ts";
import { defaultListWaitMs, defaultMaxOutageMs } from "../../../client/default-drain.ts";
import { createDependenciesWithApi } from "../../../client/dependencies-with-api.ts";
import { openEndpointFile } from "../../../client/endpoint-file/endpoint-file.ts";
import { connectServices } from "../../../client/grpc/partial-api-client.ts";
import type { AgentSnapshotStore } from "../../../client/last-known-good.ts";
import { chooseOwnAddress } from "../../../client/own-address.ts";
import { proberByKind } from "../../../client/prober-by-kind.ts";
import { type JoinedIdentity, openJoinedIdentity } from "../../../identity/joined-identity.ts";
import type { MeshIdentity } from "../../../identity/mesh-identity.ts";
import type { PortBlocker } from "../../../proxy/direct-access.ts";
import { withInboundAddress } from "../../../proxy/inbound-address.ts";
import type { EndpointPools } from "../../../proxy/relay/endpoint-pools.ts";
import type { CertificateState } from "../../../shared/core/gateway-report.ts";
import type { ServiceKey } from "../../../shared/core/names.ts";
import type { AdminRoutes } from "../../../shared/http/admin-http.ts";
import { AdmissionQueues } from "../../../shared/listener/admission.ts";
import { isPortInUse } from "../../../shared/listener/bound-port.ts";
import type { ListenerSpec } from "../../../shared/listener/listener.ts";
import {
  type OpenListenerSecurity,
  openListenerSecurity,
} from "../../../shared/listener/open-listener-security.ts";
import type { Log } from "../../../shared/log/log.ts";
import { createProgramLog } from "../../../shared/log/program-log.ts";
import { systemNetwork } from "../../../shared/network/local-network.ts";
import type { Prober } from "../../../shared/probe/prober.ts";
import type { CleanupStack } from "../../../shared/process/cleanup-stack.ts";
import { systemClock as clock } from "../../../shared/timing/system-clock.ts";
import type { Workers } from "../workers/workers.ts";
import type { ConfigChange } from "./change.ts";
import { ChangeQueue } from "./change-queue.ts";
import { adminListener, metricsListeners } from "./io/admin-listeners.ts";
import { withApplicationStart } from "./io/application-start.ts";
import { openRequestDependencies, PROBERS_BY_KIND } from "./io/request-dependencies.ts";
import {
  type AgentDirectoryKey,
  type CacheDirectory,
  type ClaimedDirectory,
  claimStateDirectory,
} from "./io/state-directory.ts";
import { MeshProxy } from "./mesh-proxy.ts";
import type { ProxyConfig, ProxyPlan, ProxyRoleOptions } from "./settings.ts";

/** How long joining the mesh waits for the control plane, which may be booting at the same time. */
const JOIN_PATIENCE_MS = 60_000;

export interface RuntimeStartOptions {
  readonly signal?: AbortSignal | undefined;
  /** Whether a default port that is in use may be replaced by a free one. Default: `false`. */
  readonly movesDefaultPorts?: boolean;
  /** The identity for mutual TLS between agents. Default: the identity that the agent joined with, if any. */
  readonly identity?: MeshIdentity | undefined;
}

/** The resources that all proxies of one process share. */
export interface ProcessRuntime {
  readonly softwareVersion: string;
  readonly log: Log;
  readonly security: OpenListenerSecurity;
  readonly admission: AdmissionQueues;
  readonly changes: ChangeQueue;
  readonly cache: CacheDirectory & Pick<ClaimedDirectory, "hasPredecessor">;
  /** `undefined` if the process has not joined a secured cluster. */
  readonly joined: JoinedIdentity | undefined;
  /** Whether the process has received its `restartSignal`. */
  readonly isRestarting: () => boolean;
}

/** @throws MeshError */
export async function openRuntime(
  config: ProxyConfig,
  softwareVersion: string,
  name: AgentDirectoryKey,
  cleanup: CleanupStack,
): Promise<ProcessRuntime> {
  const log = createProgramLog({ env: process.env, name: "agent", format: config.logFormat });
  const security = await cleanup.open(
    () => openListenerSecurity(config, clock, log),
    (open) => open.stop(),
  );
  const joined = await cleanup.open(
    () => openJoinedIdentity(config, log, JOIN_PATIENCE_MS, cleanup.signal),
    (open) => open?.stop(),
  );
  const cache = await cleanup.open(
    () => claimStateDirectory(config.stateDir, config, name, log),
    (claimed) => claimed.release(),
  );
  const admission = new AdmissionQueues();
  return {
    softwareVersion,
    log,
    security,
    admission,
    changes: new ChangeQueue(),
    cache,
    joined,
    isRestarting: watchRestartSignal(config, cleanup),
  };
}

/**
 * A signal is the only way to learn of a restart from systemd without privileges: D-Bus, which shows the job's type,
 * rejects dynamic users on many systems.
 */
function watchRestartSignal({ restartSignal }: ProxyConfig, cleanup: CleanupStack): () => boolean {
  let isReceived = false;
  const receive = (): void => {
    isReceived = true;
  };
  if (restartSignal !== undefined) {
    process.once(restartSignal, receive);
    cleanup.defer(() => void process.off(restartSignal, receive));
  }
  return () => isReceived;
}

/** Uses the replica addresses saved with the identity, unless the settings name a control plane. */
export function withKnownReplicas<Config extends ProxyConfig>(
  config: Config,
  joined: Pick<JoinedIdentity, "controlPlane"> | undefined,
): Config {
  return joined && config.isControlPlaneDefault
    ? { ...config, controlPlane: joined.controlPlane }
    : config;
}

export interface ProxyOptions {
  readonly traits: ProxyRoleOptions;
  /** The identity with which the proxy authenticates to the control plane. */
  readonly member: MeshIdentity | undefined;
  /** The identity for mutual TLS between agents. Default: `member`. */
  readonly identity?: MeshIdentity | undefined;
  /** Runs the health checks. Default: over the network. */
  readonly prober?: Prober | undefined;
  /** Default: the applications' own ports are never closed. */
  readonly portBlocker?: PortBlocker | undefined;
  /** The service on whose behalf this proxy sends requests. Default: the service of the local instances. */
  readonly caller?: ServiceKey | undefined;
}

export interface AgentListeners {
  readonly requests: readonly ListenerSpec[];
  /** Additional admin listeners, besides the admin port and the metrics port. */
  readonly admin?: readonly ListenerSpec[];
  readonly mayMoveAdmin: boolean;
}

export interface OpenedProxy {
  readonly proxy: MeshProxy;
  readonly pools: EndpointPools;
  /** The admin pages, which cover all worker processes. */
  readonly pages: AdminRoutes;
  readonly workers: Workers | undefined;
  /** For further streams to the control plane. */
  readonly client: StreamDependencies;
  openApi(address: string): PartialApi<"gateways">;
  /** Prepares a configuration for the proxy, its admin ports and its workers. */
  prepare(plan: ProxyPlan, listeners: AgentListeners, change: ConfigChange): Promise<void>;
}

/**
 * Creates a proxy, which starts when its first configuration is committed.
 * Closing `cleanup` drains the instances, closes the request ports, waits for open connections, leaves the control
 * plane and closes the admin port, in this order.
 * @throws MeshError
 */
export async function openProxy(
  config: ProxyConfig,
  runtime: ProcessRuntime,
  options: ProxyOptions,
  cleanup: CleanupStack,
): Promise<OpenedProxy> {
  const { softwareVersion, log, security, admission } = runtime;
  const { traits, member, identity = member, caller } = options;
  const { controlPlane, controlPlaneTls, controlPlaneTokenFile: tokenFile, insecure } = config;
  const token = process.env["WEIR_TOKEN"] || undefined;
  const access = {
    ...controlPlaneTls,
    tokenFile,
    token,
    insecure,
    member,
    program: "agent",
  } as const;
  const client = createDependenciesWithApi(
    (address, channel) => connectServices(AGENT_SERVICES, address, channel),
    access,
    softwareVersion,
    log,
  );
  const workers = config.workers === 1 ? undefined : await newWorkers(runtime, traits, identity);
  const { pools, ...sending } = await openRequestDependencies(
    config,
    { softwareVersion, log, admission, identity, permits: workers?.permits },
    cleanup,
  );
  const surroundings = {
    controlPlanes: controlPlane,
    network: systemNetwork,
    isJoined: identity !== undefined,
  };
  const proxy = new MeshProxy(config, traits, {
    ...client,
    ...sending,
    prober: options.prober ?? proberByKind(PROBERS_BY_KIND),
    portBlocker: options.portBlocker,
    lastKnownGood: endpointCache(runtime, member),
    placeInstance: async (local) =>
      withInboundAddress(await withApplicationStart(local, traits.isInPod === true), surroundings),
    listWaitMs: defaultListWaitMs(process.env),
    maxOutageMs: defaultMaxOutageMs(),
    isRestarting: runtime.isRestarting,
    hasPredecessor: async (addresses) =>
      runtime.cache.hasPredecessor() ||
      (await Promise.all(addresses.map(isPortInUse))).includes(true),
    openUplink: workers?.openUplink,
    sources: caller && (() => [caller]),
    workers,
  });
  cleanup.defer(() => proxy.adminListeners.close());
  cleanup.defer(() => proxy.traces.stop());
  cleanup.defer(() => proxy.plane.stop());
  cleanup.defer(() => Promise.all([proxy.closeListeners(), workers?.stop()]));
  cleanup.defer(() => proxy.leave());
  proxy.addStatus({ certificates: () => ownCertificate(config, security) });
  const pages = workers?.pages(proxy) ?? proxy.pages();
  const ownHost = () => chooseOwnAddress("auto", controlPlane, systemNetwork);
  return {
    proxy,
    pools,
    pages,
    workers,
    client,
    openApi: client.openApi,
    async prepare(plan, { requests, admin = [], mayMoveAdmin }, change) {
      const adminPort = { security, mayMove: mayMoveAdmin, isAnnounced: true };
      proxy.adminListeners.prepare(
        [
          adminListener(plan.config, pages, adminPort),
          ...admin,
          ...metricsListeners(plan.config.metrics, pages, identity, ownHost),
        ],
        change,
      );
      await proxy.prepare(plan, requests, change);
      const settings = () => ({ plan, id: proxy.id, addresses: proxy.listeners.addresses });
      // Workers are updated only after the commit, because they bind the same ports as the primary.
      change.onRetire(async () => {
        if (!change.isStart) return workers?.reload(settings());
        if (workers) await cleanup.waitFor(workers.start(settings()));
        logStart(proxy, log);
      });
    },
  };
}

function logStart({ id, listeners, adminListeners, instances }: MeshProxy, log: Log): void {
  const [listen] = listeners.addresses.values();
  const admin = Object.fromEntries(adminListeners.addresses);
  log.info({ id, listen, ...admin, inbound: instances.addresses }, "the agent is up");
}

export function endpointCache(
  { cache, log }: Pick<ProcessRuntime, "cache" | "log">,
  member: MeshIdentity | undefined,
): AgentSnapshotStore {
  const file = openEndpointFile(cache.path, "--state-dir", clock, log, member);
  return {
    load: file.load,
    save: async (known) => (cache.mayWrite() ? file.save(known) : undefined),
    close: async () => (cache.mayWrite() ? file.close?.() : undefined),
  };
}

function ownCertificate(
  { tls }: ProxyConfig,
  { certificates }: OpenListenerSecurity,
): CertificateState[] {
  const own = certificates?.current();
  if (!own || !tls.cert) return [];
  const { validFromMs = 0, expiresAtMs } = own;
  return [{ name: `file:${tls.cert}`, validFromMs, expiresAtMs, problem: "" }];
}

/** Imports the worker code lazily, so that agents without workers do not load it. */
async function newWorkers(
  { softwareVersion, log }: ProcessRuntime,
  traits: ProxyRoleOptions,
  identity: MeshIdentity | undefined,
): Promise<Workers> {
  const [{ Workers }, { forkWorker: startWorker }] = await Promise.all([
    import("../workers/workers.ts"),
    import("../workers/io/fork-worker.ts"),
  ]);
  return new Workers({ softwareVersion, traits, identity, log, startWorker, clock });
}
