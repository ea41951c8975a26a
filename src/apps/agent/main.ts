import { hostname } from "node:os";
import { proberByKind } from "../../client/prober-by-kind.ts";
import type { Reloaded } from "../../config/reload.ts";
import { portOf } from "../../core/model/host-port.ts";
import { MeshError } from "../../core/model/mesh-error.ts";
import { hostPartOfId, type ServiceKey } from "../../core/model/names.ts";
import { announceAgent } from "../../io/announced-agents.ts";
import { clientDependencies } from "../../io/client-dependencies.ts";
import { lastKnownGoodIn } from "../../io/file/last-known-good.ts";
import { type JoinedIdentity, joinedIdentity } from "../../io/joined-identity.ts";
import { type OpenListenerSecurity, openListenerSecurity } from "../../io/listener-security.ts";
import { systemNetwork } from "../../io/local-network.ts";
import { reserveOpenFiles } from "../../io/open-files.ts";
import { programLog } from "../../io/program-log.ts";
import { limitHeapGrowth, releaseStartMemory } from "../../io/release-memory.ts";
import { systemClock } from "../../io/system-clock.ts";
import type { PlainRoutes } from "../../ports/admin-http.ts";
import type { Log } from "../../ports/log.ts";
import type { MeshIdentity } from "../../ports/mesh-identity.ts";
import type { Prober } from "../../ports/prober.ts";
import { withInboundAddresses } from "./application/inbound-auto.ts";
import { planAgentReload, refuseOtherForm } from "./application/reload-plan.ts";
import type { AgentConfig } from "./config.ts";
import type { KeptCertificates } from "./gateway/certificates/main.ts";
import { startAdminPorts } from "./runtime/io/admin-ports.ts";
import { PROBERS, requestDependencies } from "./runtime/io/request-dependencies.ts";
import { closeRequestPorts, openRequestPorts } from "./runtime/io/request-ports.ts";
import { assembleAgent } from "./runtime/mesh-proxy.ts";
import { metricsAddress } from "./runtime/metrics-address.ts";
import { takenPorts } from "./standalone/taken-ports.ts";
import type { OpenUpstreams } from "./upstreams/main.ts";

/** Machines that start together wait for their control plane. */
export const JOIN_PATIENCE_MS = 60_000;

/** Options that depend on how the agent was started. */
export interface StartedFor {
  /** Interrupts a start that waits to join. */
  readonly signal?: AbortSignal;
  /** Ports that the agent may replace by a free one when they are in use. None when left out. */
  readonly movable?: ReadonlySet<"listen" | "admin">;
  /** Whether it starts a program and serves as its `http_proxy`: then it also forwards requests of this machine to hosts outside the mesh. */
  readonly hasCommand?: boolean;
  /** Turns mutual TLS on. Default: the identity that the agent joined for, if any. */
  readonly identity?: MeshIdentity | undefined;
  /** For one of the `programs` of a machine. */
  readonly program?: {
    readonly service: ServiceKey;
    readonly log: Log;
    readonly joined: Membership | undefined;
  };
}

/** An identity that is shown to the control plane too. The agent ends it when it stops. */
export type Membership = Omit<JoinedIdentity, "identity"> & { readonly identity: MeshIdentity };

export interface RunningAgent {
  /** `host:port` as bound. */
  readonly listenAddress: string;
  readonly adminAddress: string;
  /** The addresses of the TCP ports, in the order of the settings. */
  readonly tcpAddresses: readonly string[];
  /** Of a gateway. */
  readonly publicUrls?: readonly string[];
  /** Whether its ports speak TLS. */
  readonly isTls: boolean;
  /** Whether clients need a token. */
  readonly needsToken: boolean;
  readonly log: Log;
  readonly pages: PlainRoutes;
  /** `undefined` without any, and without capture. */
  readonly upstreams?: OpenUpstreams | undefined;
  /** Whether it is ready for requests; `text` says what it waits for. */
  readiness(): { readonly isReady: boolean; readonly text: string };
  /** Whether all instances are healthy and registered. */
  isServing(): boolean;
  /** Whether a control plane has accepted its Watch. */
  isConnected(): boolean;
  /** Reads certificates and tokens again, and takes new settings. @throws MeshError when a file is invalid; the last valid ones stay in use. */
  reload(wanted: AgentConfig): Promise<Reloaded>;
  /** Whether a reload would leave some of these settings out. */
  needsRestart(wanted: AgentConfig): Promise<boolean>;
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
  const { program, signal } = startedFor;
  const log = program?.log ?? agentLog(config);
  const security = openListenerSecurity(config, systemClock, log);
  let joined = program?.joined;
  let stopWorkloads: (() => void) | undefined;
  let upstreams: OpenUpstreams | undefined;
  let pod: Awaited<ReturnType<typeof podOf>>;
  try {
    if (startedFor.hasCommand)
      for (const warning of await takenPorts(config, systemNetwork)) log.warn({}, warning);
    upstreams = await upstreamsOf(config, startedFor, log);
    const kept = program ? undefined : await joinedIdentity(config, log, JOIN_PATIENCE_MS, signal);
    joined ??= kept;
    const identity = joined?.identity ?? startedFor.identity;
    const remembered = config.isControlPlaneDefault && joined?.controlPlane;
    const located = (given: AgentConfig): AgentConfig =>
      remembered && given.isControlPlaneDefault ? { ...given, controlPlane: remembered } : given;
    stopWorkloads = await openWorkloads(located(config), identity, log);
    const isJoined = identity !== undefined;
    const resolved = await withInboundAddresses(located(config), systemNetwork, isJoined);
    const own = { softwareVersion, log, security, identity, member: joined?.identity, upstreams };
    pod = await podOf(resolved, kept, log);
    const agent = await startAgent(resolved, { ...startedFor, ...own, prober: pod?.health });
    const closeSidecar = await sidecarOf(config, agent, () => pod?.health.isHeldBack === true);
    const reloadAgent = pod?.reloading(located(config), agent.reload) ?? agent.reload;
    return {
      ...agent,
      upstreams,
      reload: (wanted) => reloadAgent(located(wanted)),
      needsRestart: (wanted) => agent.needsRestart(located(wanted)),
      stop: () =>
        agent
          .stop()
          .finally(closeSidecar)
          .finally(pod?.stop)
          .finally(upstreams?.stop)
          .finally(stopWorkloads)
          .finally(joined?.stop),
    };
  } catch (error) {
    security.stop();
    pod?.stop();
    upstreams?.stop();
    stopWorkloads?.();
    await joined?.stop();
    throw error;
  }
}

export function agentLog({ logFormat: format }: AgentConfig): Log {
  return programLog({ env: process.env, name: "agent", format });
}

/** Loaded only by agents that need it. */
async function upstreamsOf(config: AgentConfig, { hasCommand = false }: StartedFor, log: Log) {
  if (config.upstream.length === 0 && !config.capture) return undefined;
  const { openUpstreams } = await import("./upstreams/main.ts");
  return openUpstreams(config, hasCommand && config.sidecar === undefined, log);
}

/** Sets the rules of `--capture` for an agent that runs without privileges. @throws MeshError */
export async function runCapture(config: AgentConfig): Promise<void> {
  const { captureFor } = await import("./upstreams/main.ts");
  for (const one of config.programs ?? [config]) await captureFor(one);
}

/** Loaded only by agents in pods. */
async function podOf(config: AgentConfig, joined: JoinedIdentity | undefined, log: Log) {
  const { sidecar } = config;
  if (sidecar === undefined) return undefined;
  const { openPodHealth } = await import("./sidecar/main.ts");
  return openPodHealth({ ...config, sidecar }, joined?.identity, proberByKind(PROBERS), log);
}

/** @returns closes it */
async function sidecarOf({ sidecar }: AgentConfig, agent: RunningAgent, isHeldBack: () => boolean) {
  if (sidecar === undefined) return undefined;
  const { openSidecar } = await import("./sidecar/main.ts");
  const isReady = () => agent.readiness().isReady;
  const isServing = (): boolean => agent.isServing() || (isHeldBack() && agent.isConnected());
  return openSidecar(sidecar, { ...agent, isReady, isServing }).catch(async (error: unknown) => {
    await agent.stop();
    throw error;
  });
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

interface Start extends StartedFor {
  readonly softwareVersion: string;
  readonly log: Log;
  readonly security: OpenListenerSecurity;
  /** The identity that it joined for, which it also shows to the control plane. */
  readonly member: MeshIdentity | undefined;
  readonly upstreams: OpenUpstreams | undefined;
  readonly prober: Prober | undefined;
}

/** The agent with all that it needs, but no ports. */
async function assembled(config: AgentConfig, start: Start) {
  const { softwareVersion, hasCommand = false, log, member, program } = start;
  const workers = config.workers === 1 ? undefined : await newWorkers(start);
  const { pools, ...sending } = await requestDependencies(config, {
    ...start,
    identity: start.identity,
  });
  const client = clientDependencies(accessOf(config, member), softwareVersion, log);
  const agent = assembleAgent(config, hasCommand, {
    ...client,
    ...sending,
    prober: start.prober ?? proberByKind(PROBERS),
    lastKnownGood: lastKnownGoodIn(config.stateDir, "--state-dir", systemClock, log, member),
    openUplink: workers?.openUplink,
    source: program && (() => program.service),
    workers,
  });
  const { gateway, stateDir } = config;
  const kept =
    gateway &&
    (await (
      await import("./gateway/certificates/main.ts")
    ).keepCertificates({
      ...{ gateway, stateDir, log, plane: agent.plane, openApi: client.openApi },
      isJoined: member !== undefined,
      onIssued: (issued) => workers?.serve(issued),
    }));
  return { agent, pools, workers, kept };
}

/** The certificate of the agent's own ports, and those of a gateway's public ones. */
function certificatesOf(
  { tls }: AgentConfig,
  { security }: Start,
  kept: KeptCertificates | undefined,
) {
  const own = security.certificates?.current();
  const name = `file:${tls.cert}`;
  const others = (kept?.states() ?? []).filter((one) => one.name !== name);
  return own && tls.cert ? [{ name, expiresAtMs: own.expiresAtMs }, ...others] : others;
}

async function newWorkers({ softwareVersion, hasCommand = false, identity, log }: Start) {
  const [{ Workers }, { forkWorker: startWorker }] = await Promise.all([
    import("./workers/workers.ts"),
    import("./workers/io/fork-worker.ts"),
  ]);
  return new Workers({
    softwareVersion,
    hasCommand,
    identity,
    log,
    startWorker,
    clock: systemClock,
  });
}

async function startAgent(config: AgentConfig, start: Start): Promise<RunningAgent> {
  const { movable = new Set(), log, security, identity } = start;
  const metrics = await metricsAddress(config, systemNetwork, identity !== undefined);
  const { agent, pools, workers, kept } = await assembled(config, start);
  const adminOptions = { takeOver: config.takeOver, mayMove: movable.has("admin"), security };
  const pages = workers?.pages(agent.pages, agent.tap) ?? agent.pages;
  const admin = await startAdminPorts({ ...config, metrics }, pages, { ...adminOptions, identity });
  const { handler, inbound, edge } = agent;
  const shared = { handler, inbound, edge, pools, log, security, identity, issued: kept?.issued() };
  const own = { upstreamPorts: start.upstreams?.ports, mayMove: movable.has("listen") };
  const opened = openRequestPorts({ ...config, ...shared, ...own });
  const bound = await opened.catch(async (error: unknown) => {
    await admin.stop();
    pools.destroy();
    throw error;
  });
  const id = config.id === "" ? defaultId(bound.listenAddress) : config.id;
  const ports = { ...admin.bound, inbound: bound.inboundAddresses };
  const certificates = () => certificatesOf(config, start, kept);
  agent.start(id, { ...ports, certificates, whyNotReady: kept?.whyNotReady });
  if (bound.certificates) kept?.start(bound.certificates);
  const withdraw = announceAgent(ports.admin);
  let left: Promise<void> | undefined;
  const leave = (drainMs?: number): Promise<void> => {
    left ??= agent.leave(drainMs);
    return left;
  };
  const stop = async (): Promise<void> => {
    await leave();
    await Promise.all([
      closeRequestPorts(bound, agent.config(), log),
      workers?.stop(),
      kept?.stop(),
    ]);
    await agent.stop();
    pools.destroy();
    withdraw();
    await admin.stop();
    security.stop();
  };
  const tcp = config.tcp.map((port, i) => ({ ...port, listen: bound.tcpAddresses[i] ?? "" }));
  const asBound = () => ({ ...agent.config(), ...bound.asBound(agent.config().gateway), id, tcp });
  await workers
    ?.start(asBound, kept?.issued)
    .catch((error: unknown) => stop().then(() => Promise.reject(error)));
  if (start.program === undefined) {
    releaseStartMemory();
    limitHeapGrowth();
    reserveOpenFiles(log);
  }
  log.info({ id, listen: bound.listenAddress, ...ports }, "the agent is up");
  return {
    ...{ ...bound, log, leave, stop, pages: agent.pages },
    adminAddress: admin.bound.admin,
    isTls: security.certificates !== undefined,
    needsToken: config.tokenFile !== undefined,
    readiness: () => readinessOf(agent.pages),
    isServing: agent.isServing,
    isConnected: agent.isConnected,
    reload: (wanted) => reload({ agent, workers, kept }, security, wanted, identity !== undefined),
    needsRestart: (wanted) => needsRestart(agent.config(), wanted, identity !== undefined),
  };
}

async function needsRestart(running: AgentConfig, wanted: AgentConfig, isJoined: boolean) {
  const resolved = await withInboundAddresses(wanted, systemNetwork, isJoined);
  return planAgentReload(running, resolved).needRestart.length > 0;
}

async function reload(
  { agent, workers, kept }: Omit<Awaited<ReturnType<typeof assembled>>, "pools">,
  security: OpenListenerSecurity,
  wanted: AgentConfig,
  isJoined: boolean,
): Promise<Reloaded> {
  refuseOtherForm(agent.config(), wanted);
  const resolved = await withInboundAddresses(wanted, systemNetwork, isJoined);
  security.reload();
  const { gateway } = planAgentReload(agent.config(), resolved).settings;
  if (gateway) kept?.reload(gateway);
  // Its settings change at once; the promise is for the instances that drain.
  const reloading = agent.reload(resolved);
  workers?.reload();
  return reloading;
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
