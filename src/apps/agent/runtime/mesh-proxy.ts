import { type DrainDependencies, drainInstance } from "../../../client/drain-instance.ts";
import type { LocalInstance } from "../../../client/local-instance.ts";
import type { Reloaded } from "../../../config/reload.ts";
import { withoutPort } from "../../../core/model/host-port.ts";
import { MeshError } from "../../../core/model/mesh-error.ts";
import { type ServiceKey, serviceKey } from "../../../core/model/names.ts";
import { ANY_HOST } from "../../../core/routing/match.ts";
import { DataPlane, type DataPlaneDependencies } from "../../../data-plane/data-plane.ts";
import type { DataPlaneOptions } from "../../../data-plane/data-plane-options.ts";
import { InboundPorts } from "../../../data-plane/inbound-ports.ts";
import { TrustedProxies } from "../../../data-plane/request/client-address.ts";
import { edgeOf } from "../../../data-plane/request/edge-path.ts";
import {
  DEFAULT_MAX_IN_FLIGHT,
  type RequestPath,
} from "../../../data-plane/request/request-path.ts";
import { AccessLog, type Tap } from "../../../data-plane/telemetry/access-log.ts";
import { RequestTap } from "../../../data-plane/telemetry/request-tap.ts";
import { Tracing } from "../../../data-plane/telemetry/request-trace.ts";
import type { PlainRoutes } from "../../../ports/admin-http.ts";
import type { Edge, GatewaySettings } from "../../../ports/gateway.ts";
import type { InboundListenerSpec } from "../../../ports/inbound-listener-spec.ts";
import type { SpanWriter } from "../../../ports/span-writer.ts";
import { agentMetrics, type ProcessStats } from "../admin/metrics.ts";
import { adminPages } from "../admin/pages.ts";
import { whyNotServing } from "../admin/readiness.ts";
import { TapAnswers, type TappedWorkers } from "../admin/tap-answers.ts";
import { instanceChanges, planAgentReload } from "../application/reload-plan.ts";
import type { AgentConfig } from "../config.ts";
import { perProcess } from "../workers/settings.ts";

/** What an agent needs from outside. */
export interface AgentDependencies extends DataPlaneDependencies, DrainDependencies {
  readonly processStats: () => ProcessStats;
  /** Takes the spans of requests; `undefined` for none. */
  readonly spans: SpanWriter | undefined;
  /** Takes the place of the agent's own, in a worker. */
  readonly tap?: Tap;
  /** In the primary of an agent with workers. */
  readonly workers?: TappedWorkers | undefined;
}

/** `host:port` each. */
interface BoundPorts {
  readonly admin: string;
  /** The port with mutual TLS; left out or empty without one. */
  readonly metrics?: string;
  /** In the order of the agent's `inbound`. */
  readonly inbound: readonly string[];
  /** Those of its ports. */
  readonly certificates?: () => readonly { readonly name: string; readonly expiresAtMs: number }[];
  readonly whyNotReady?: (() => readonly string[]) | undefined;
}

/** An agent without listeners; the program that starts it opens the ports. */
export interface Agent {
  readonly plane: Pick<DataPlane, "table" | "connection">;
  readonly handler: RequestPath;
  /** Takes the requests of a gateway's public ports. */
  readonly edge: Edge | undefined;
  readonly inbound: readonly InboundListenerSpec[];
  readonly pages: PlainRoutes;
  readonly tap: RequestTap;
  /** Whether all instances are healthy and registered, and the clients of all replicas can learn of them. */
  isServing(): boolean;
  /** Whether a control plane has accepted its Watch. */
  isConnected(): boolean;
  /** The settings in force. */
  config(): AgentConfig;
  /**
   * Connects to the control plane. Call it once the ports are open.
   * @param id unique among agents.
   */
  start(id: string, bound: BoundPorts): void;
  /**
   * Drains and deregisters the local instances. Resolves when no agent sends them requests any more, or after `drainMs`.
   * The agent keeps serving requests meanwhile.
   * @param drainMs `drainDeadline` when left out; 0 for instances that have already ended.
   */
  leave(drainMs?: number): Promise<void>;
  /** Takes the settings that can change without a restart. Resolves when removed instances have drained; one call at a time. */
  reload(wanted: AgentConfig): Promise<Reloaded>;
  /** Disconnects from the control plane, and saves the known endpoints and the last spans. Close the ports first. */
  stop(): Promise<void>;
}

/** Assembles an agent, without the ports for requests. @param passesOutside see `DataPlaneOptions`. */
export function assembleAgent(
  first: AgentConfig,
  passesOutside: boolean,
  deps: AgentDependencies,
): Agent {
  const { clock, log } = deps;
  let config = first;
  let [agentId, isLeaving] = ["", false];
  let bound: BoundPorts = { admin: "", inbound: [] };
  const tap = new RequestTap(clock);
  const accessLog = new AccessLog(log, config.accessLog, deps.tap ?? tap);
  const tracing = tracingOf(config, deps);
  const options = {
    id: () => agentId,
    metrics: () => ({ metricsAddress: bound.admin, meshMetricsAddress: bound.metrics ?? "" }),
    ...routingOf(config),
    accessLog,
    passesOutside,
    tracing,
  };
  const takeServed = () => inbound.flatMap((ports) => ports.takeServed());
  const taps = tapsOf(tap, deps, () => ({ plane, listeners }));
  const plane: DataPlane = new DataPlane({ ...options, takeServed, taps }, deps);
  const serving = { clock, accessLog, tracing, connectTimeoutMs: config.timeouts.connect };
  const inbound: InboundPorts[] = config.instances.map(
    (local) => new InboundPorts(local, { ...serving, ...limitingOf(plane) }, plane.security),
  );
  const listeners: InboundPorts["listeners"] = inbound.flatMap((ports) => ports.listeners);
  const pages = adminPages({
    ...statsOf(plane, listeners, () => bound, deps),
    whyNotReady: () => whyNotReady(plane, config, bound, deps),
    agentId: () => agentId,
    config: () => config.sources,
    tap,
    inboundServices: new Set(listeners.map(({ service }) => service)),
  });
  return {
    plane,
    handler: plane.path,
    edge: config.gateway && edgeFor(plane, config.gateway),
    inbound: listeners,
    pages,
    tap,
    isServing: () => whyNotServing(plane.instances()).length === 0,
    isConnected: () => plane.connection.isConnected,
    config: () => config,
    start(id, ports) {
      [agentId, bound] = [id, ports];
      plane.start();
      addInstances(plane, inbound, bound.inbound);
    },
    async reload(wanted) {
      if (isLeaving) throw new MeshError("DRAINING", "the agent is stopping");
      const { settings, ...reloaded } = planAgentReload(config, wanted);
      const former = config.instances;
      config = settings;
      accessLog.mode = config.accessLog;
      plane.reconfigure(routingOf(config));
      await changeInstances(plane, former, config, deps);
      return reloaded;
    },
    async leave(drainMs = config.drainDeadline) {
      isLeaving = true;
      await Promise.all(config.instances.map((local) => drain(plane, local, deps, drainMs)));
      await plane.deregister();
    },
    stop: () => Promise.all([plane.stop(), deps.spans?.stop()]).then(() => undefined),
  };
}

function limitingOf({ limitsOf, path }: DataPlane) {
  return { limitsOf, trustedProxies: () => path.trustedProxies };
}

/** @param parts are made after the data plane's options */
function tapsOf(
  tap: RequestTap,
  { clock, workers }: AgentDependencies,
  parts: () => { readonly plane: DataPlane; readonly listeners: readonly InboundListenerSpec[] },
): NonNullable<DataPlaneOptions["taps"]> {
  const services = () => parts().plane.table.entries();
  const answers = new TapAnswers({ clock, tap, services, workers });
  return {
    served: () => [...new Set(parts().listeners.map(({ service }) => service))],
    answer: (question) => answers.answer(question),
  };
}

/** @param bound the addresses of all listeners, in their order */
function addInstances(
  plane: DataPlane,
  inbound: readonly InboundPorts[],
  bound: readonly string[],
): void {
  const rest = [...bound];
  for (const ports of inbound)
    plane.add(ports.registered(rest.splice(0, ports.listeners.length)), (at) => ports.located(at));
}

function whyNotReady(
  plane: DataPlane,
  config: AgentConfig,
  bound: BoundPorts,
  deps: AgentDependencies,
) {
  return [
    ...plane.whyNotReady(),
    ...whyNoRoute(plane, config.gateway),
    ...whyShutOut(deps),
    ...(bound.whyNotReady?.() ?? []),
  ];
}

/** A gateway without any of its Routes answers every request with 404. One of several may go while the other ports serve. */
function whyNoRoute({ table }: DataPlane, gateway: GatewaySettings | undefined): string[] {
  const keys = new Set(routesOf(gateway));
  const entries = [...keys].map((key) => table.entry(key));
  if (entries.some((one) => one?.origin === "waiting" || one?.upstream.rules !== undefined))
    return [];
  return [...keys].map(
    (key) => `there is no Route ${key}: check --route, or create it with \`weir apply\``,
  );
}

function edgeFor({ path }: DataPlane, { proxyProtocol }: GatewaySettings): Edge {
  const balancers = new TrustedProxies(proxyProtocol);
  return { ...edgeOf(path), isBalancer: (address) => address !== "" && balancers.trusts(address) };
}

function routesOf(gateway: GatewaySettings | undefined): ServiceKey[] {
  return (gateway?.ports ?? []).map(({ route }) => serviceKey(route.namespace, route.service));
}

/** What the admin pages show of the data plane. */
function statsOf(
  plane: DataPlane,
  listeners: InboundPorts["listeners"],
  bound: () => BoundPorts,
  { clock, softwareVersion: version, processStats, identity }: AgentDependencies,
) {
  return {
    version,
    services: () => plane.table.entries(),
    instances: () => plane.instances(),
    watch: () => plane.connection,
    nowMs: () => clock.nowMs(),
    metrics: () =>
      agentMetrics({
        version,
        nowMs: clock.nowMs(),
        watch: plane.connection,
        lastHeardAtMs: plane.lastHeardAtMs,
        services: plane.table.entries(),
        served: listeners.map(({ service, handler }) => [service, handler.counter.requests.totals]),
        inFlight: plane.path.inFlight,
        rejectedCount: plane.path.accessLog.rejectedCount,
        process: processStats(),
        svids: [
          ...(identity?.svids() ?? []),
          ...(bound().certificates?.() ?? []).map((one) => ({ ...one, id: one.name })),
        ],
      }),
  };
}

function routingOf(config: AgentConfig) {
  const { routes, trustForwardedFor, upstream: upstreams } = config;
  const isInPod = config.sidecar !== undefined;
  const maxInFlight = Math.ceil(DEFAULT_MAX_IN_FLIGHT / config.workers);
  const routeHosts = routeHostsOf(config);
  return {
    config: perProcess(config),
    routes,
    routeHosts,
    trustForwardedFor,
    maxInFlight,
    upstreams,
    isInPod,
    gatewayRoute: routesOf(config.gateway)[0],
  };
}

/** New instances come first, so that those that leave can drain to them. */
async function changeInstances(
  plane: DataPlane,
  former: AgentConfig["instances"],
  { instances, drainDeadline }: AgentConfig,
  deps: AgentDependencies,
): Promise<void> {
  const { started, relabelled, removed } = instanceChanges(former, instances);
  for (const local of started) plane.add(local);
  for (const local of relabelled) plane.relabel(local.key, local);
  await Promise.all(
    removed.map((local) =>
      drain(plane, local, deps, drainDeadline).then(() => plane.remove(local.key)),
    ),
  );
}

/** Takes a local instance out of the mesh, and logs how that went. */
async function drain(
  plane: DataPlane,
  local: LocalInstance,
  deps: AgentDependencies,
  drainMs: number,
): Promise<void> {
  const { log } = deps;
  const report = await drainInstance(plane, local, deps, drainMs);
  if (report === undefined) return;
  const fields = { instance: local.key, waitedMs: Math.round(report.waitedMs) };
  const pending = report.pending.map(({ agentId, detail }) => `${agentId}: ${detail}`);
  if (report.outcome === "safe")
    log.info(fields, "the instance is drained: no agent sends requests to it any more");
  else
    log.warn(
      { ...fields, pending },
      "the instance leaves before its drain is complete: pending agents may still send requests",
    );
}

function tracingOf({ traceRate: rate }: AgentConfig, { spans, clock, random }: AgentDependencies) {
  return spans && new Tracing({ writer: spans, clock, random, rate });
}

function routeHostsOf({ tls, routeHosts, listen }: AgentConfig): readonly string[] {
  // Browsers read nothing from a port whose certificate is for another name than the page's.
  return tls.cert === undefined ? [...routeHosts, withoutPort(listen)] : [ANY_HOST];
}

function whyShutOut({ identity }: AgentDependencies): string[] {
  const why = identity?.whyUnusable?.();
  return why === undefined ? [] : [why];
}
