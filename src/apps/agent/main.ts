import { hostname } from "node:os";
import { proberByKind } from "../../client/prober-by-kind.ts";
import type { Reloaded } from "../../config/reload.ts";
import { portOf } from "../../core/model/host-port.ts";
import { MeshError } from "../../core/model/mesh-error.ts";
import { hostPartOfId } from "../../core/model/names.ts";
import { clientDependencies } from "../../io/client-dependencies.ts";
import { lastKnownGoodIn } from "../../io/file/last-known-good.ts";
import { grpcProber } from "../../io/grpc/client/grpc-prober.ts";
import { startAdmin } from "../../io/http/admin-listener.ts";
import { joinedIdentity } from "../../io/joined-identity.ts";
import { type OpenListenerSecurity, openListenerSecurity } from "../../io/listener-security.ts";
import { systemNetwork } from "../../io/local-network.ts";
import type { OpenIdentity } from "../../io/member/open-identity.ts";
import { httpProber } from "../../io/probe/http-prober.ts";
import { tcpProber } from "../../io/probe/tcp-prober.ts";
import { programLog } from "../../io/program-log.ts";
import { openAgentPorts } from "../../io/proxy/agent-ports.ts";
import { EndpointPools } from "../../io/proxy/endpoint-pools.ts";
import { releaseStartMemory } from "../../io/release-memory.ts";
import { systemClock } from "../../io/system-clock.ts";
import { sessionSigner } from "../../io/tls/session-signer.ts";
import { openOtlpSpanWriter } from "../../io/traces/otlp-span-writer.ts";
import type { PlainRoutes } from "../../ports/admin-http.ts";
import type { Log } from "../../ports/log.ts";
import type { MeshIdentity } from "../../ports/mesh-identity.ts";
import type { AgentConfig } from "./config.ts";
import { withInboundAddresses } from "./inbound-auto.ts";
import { type Agent, assembleAgent } from "./start.ts";

/** A stopping agent aborts requests that take longer: supervisors usually allow 30 s for a stop. */
const STOP_GRACE_MS = 20_000;

/** Idle client connections are closed soon, so that their clients notice at once when no other agent takes over the port. */
const IDLE_GRACE_MS = 1_000;

/** Machines that start together wait for their control plane. */
const JOIN_PATIENCE_MS = 60_000;

/** Options that depend on how the agent was started. */
export interface StartedFor {
  /** Ports that the agent may replace by a free one when they are in use. None when left out. */
  readonly movable?: ReadonlySet<"listen" | "admin">;
  /** Whether it starts a program and serves as its `http_proxy`: then it also forwards requests of this machine to hosts outside the mesh. */
  readonly hasCommand?: boolean;
  /** Turns mutual TLS on. Default: the identity that the agent joined for, if any. */
  readonly identity?: MeshIdentity | undefined;
}

export interface RunningAgent {
  /** `host:port` as bound. */
  readonly listenAddress: string;
  readonly adminAddress: string;
  /** The addresses of the TCP ports, in the order of the settings. */
  readonly tcpAddresses: readonly string[];
  /** Whether its ports speak TLS. */
  readonly isTls: boolean;
  /** Whether clients need a token. */
  readonly needsToken: boolean;
  readonly log: Log;
  /** Whether it is ready for requests; `text` says what it waits for. */
  readiness(): { readonly isReady: boolean; readonly text: string };
  /** Reads certificates and tokens again, and takes new settings. @throws MeshError when a file is invalid; the last valid ones stay in use. */
  reload(wanted: AgentConfig): Promise<Reloaded>;
  /**
   * Drains and deregisters the local instances. Resolves when no agent sends them requests any more, or after `drainMs`.
   * Only the first call has an effect. @param drainMs `drainDeadline` when left out; 0 for instances that have already ended.
   */
  leave(drainMs?: number): Promise<void>;
  /** Drains the local instances, completes requests in flight, and saves the known endpoints. */
  stop(): Promise<void>;
}

/** Starts an agent. @throws MeshError when it cannot listen or use its state directory. */
export async function runAgent(
  config: AgentConfig,
  softwareVersion = "unknown",
  startedFor: StartedFor = {},
): Promise<RunningAgent> {
  const log = programLog({ env: process.env, name: "agent", format: config.logFormat });
  const security = openListenerSecurity(config, systemClock, log);
  let joined: OpenIdentity | undefined;
  let stopWorkloads: (() => void) | undefined;
  try {
    joined = await joinedIdentity(config, log, JOIN_PATIENCE_MS);
    const identity = joined?.identity ?? startedFor.identity;
    stopWorkloads = await openWorkloads(config, identity, log);
    const resolved = await withInboundAddresses(config, systemNetwork, identity !== undefined);
    const own = { softwareVersion, log, security, identity, member: joined?.identity };
    const agent = await startAgent(resolved, { ...startedFor, ...own });
    return { ...agent, stop: () => agent.stop().finally(stopWorkloads).finally(joined?.stop) };
  } catch (error) {
    security.stop();
    stopWorkloads?.();
    await joined?.stop();
    throw error;
  }
}

/** Loaded only by agents that keep certificates for other programs. */
async function openWorkloads(
  { workloadDir, controlPlane: replicas }: AgentConfig,
  identity: MeshIdentity | undefined,
  log: Log,
): Promise<(() => void) | undefined> {
  if (workloadDir === undefined) return undefined;
  if (identity === undefined)
    throw new MeshError("INVALID_ARGUMENT", "--workload-dir needs an identity: add --join TOKEN");
  const { openWorkloadFolders } = await import("./workload/io/workload-folders.ts");
  return openWorkloadFolders(workloadDir, { identity, replicas, log });
}

const NETWORK = {
  network: systemNetwork,
  prober: proberByKind({ http: httpProber, tcp: tcpProber, grpc: grpcProber }),
};

interface Start extends StartedFor {
  readonly softwareVersion: string;
  readonly log: Log;
  readonly security: OpenListenerSecurity;
  /** The identity that it joined for, which it also shows to the control plane. */
  readonly member: MeshIdentity | undefined;
}

async function startAgent(
  config: AgentConfig,
  {
    softwareVersion,
    movable = new Set(),
    hasCommand = false,
    log,
    security,
    identity,
    member,
  }: Start,
): Promise<RunningAgent> {
  const client = clientDependencies(accessOf(config, member), softwareVersion, log);
  const pools = new EndpointPools(identity);
  const agent = assembleAgent(config, hasCommand, {
    ...client,
    ...NETWORK,
    identity,
    lastKnownGood: lastKnownGoodIn(config.stateDir, "--state-dir", systemClock, log),
    signer: sessionSigner(config.sessionKeyFile),
    processFigures,
    spans: await openOtlpSpanWriter({ url: config.traces, softwareVersion, log }),
    ...poolControl(pools),
  });
  const adminOptions = { takeOver: config.takeOver, mayMove: movable.has("admin"), security };
  const admin = await startAdmin(config.admin, agent.pages, adminOptions);
  const shared = { handler: agent.handler, inbound: agent.inbound, pools, log, security, identity };
  const opened = openAgentPorts({ ...config, ...shared, mayMove: movable.has("listen") });
  const bound = await opened.catch(async (error: unknown) => {
    await admin.stop();
    pools.destroy();
    throw error;
  });
  const id = config.id === "" ? defaultId(bound.listenAddress) : config.id;
  const ports = { admin: admin.address, inbound: bound.inboundAddresses };
  agent.start(id, ports);
  releaseStartMemory();
  log.info({ id, listen: bound.listenAddress, ...ports }, "the agent is up");
  let left: Promise<void> | undefined;
  const leave = (drainMs?: number): Promise<void> => {
    left ??= agent.leave(drainMs);
    return left;
  };
  return {
    ...bound,
    adminAddress: admin.address,
    isTls: security.certificates !== undefined,
    needsToken: config.tokenFile !== undefined,
    log,
    readiness: () => readinessOf(agent.pages),
    reload: (wanted) => reload(agent, security, wanted, identity !== undefined),
    leave,
    async stop() {
      await leave();
      await bound.stop(STOP_GRACE_MS, IDLE_GRACE_MS);
      await agent.stop();
      pools.destroy();
      await admin.stop();
      security.stop();
    },
  };
}

async function reload(
  agent: Agent,
  security: OpenListenerSecurity,
  wanted: AgentConfig,
  isJoined: boolean,
): Promise<Reloaded> {
  const resolved = await withInboundAddresses(wanted, systemNetwork, isJoined);
  security.reload();
  return agent.reload(resolved);
}

function poolControl(pools: EndpointPools) {
  return { retirePool: pools.retire.bind(pools), cutPool: pools.cut.bind(pools) };
}

function accessOf(config: AgentConfig, member: MeshIdentity | undefined) {
  const { controlPlaneTls, controlPlaneTokenFile: tokenFile, insecure } = config;
  const token = process.env["WEIR_TOKEN"] || undefined;
  return { ...controlPlaneTls, tokenFile, token, insecure, member, program: "agent" } as const;
}

/** The same answer as that of its admin port. */
function readinessOf(pages: PlainRoutes): { isReady: boolean; text: string } {
  const answer = pages["/ready"]?.({ path: "/ready", query: new Map() });
  return { isReady: answer?.status === 200, text: String(answer?.body ?? "") };
}

/** The same after a restart, and unique among all agents. */
function defaultId(listenAddress: string): string {
  return `${hostPartOfId(hostname(), "agent")}:${portOf(listenAddress)}`;
}

function processFigures() {
  const { user, system } = process.cpuUsage();
  return {
    residentBytes: process.memoryUsage.rss(),
    cpuSeconds: (user + system) / 1e6,
    uptimeSeconds: process.uptime(),
  };
}
