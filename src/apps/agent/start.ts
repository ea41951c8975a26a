import { type DrainWorld, drainInstance } from "../../client/drain-instance.ts";
import type { LocalInstance } from "../../client/local-instance.ts";
import { withoutPort } from "../../core/model/host-port.ts";
import { ANY_HOST } from "../../core/routing/match.ts";
import { DataPlane, type DataPlaneWorld } from "../../data-plane/data-plane.ts";
import { AccessLog } from "../../data-plane/telemetry/access-log.ts";
import { RequestTap } from "../../data-plane/telemetry/request-tap.ts";
import { Tracing } from "../../data-plane/telemetry/request-trace.ts";
import type { PlainRoutes } from "../../ports/admin-http.ts";
import type { ExchangeHandler } from "../../ports/exchange.ts";
import type { SpanWriter } from "../../ports/span-writer.ts";
import { adminPages } from "./admin.ts";
import type { AgentConfig } from "./config.ts";
import { type InboundPorts, inboundPorts } from "./inbound.ts";
import { agentMetrics, type ProcessFigures } from "./metrics.ts";

/** What an agent needs from outside. */
export interface AgentWorld extends DataPlaneWorld, DrainWorld {
  readonly processFigures: () => ProcessFigures;
  /** Takes the spans of requests; `undefined` for none. */
  readonly spans: SpanWriter | undefined;
}

/** An agent without listeners; the program that starts it opens the ports. */
export interface Agent {
  readonly handler: ExchangeHandler;
  readonly inbound: InboundPorts["entrances"];
  readonly pages: PlainRoutes;
  /**
   * Connects to the control plane. Call it once the ports are open.
   * @param id unique among agents.
   * @param bound where its ports are, `host:port` each: the admin pages, and those of `inbound` in their order.
   */
  start(id: string, bound: { readonly admin: string; readonly inbound: readonly string[] }): void;
  /**
   * Drains and deregisters the local instances. Resolves when no agent sends them requests any more, or after `drainMs`.
   * The agent keeps serving requests meanwhile.
   * @param drainMs 0 for instances that have already ended.
   */
  leave(drainMs: number): Promise<void>;
  /** Disconnects from the control plane, and saves the known endpoints and the last spans. Close the ports first. */
  stop(): Promise<void>;
}

/** Assembles an agent, without the ports for requests. @param passesOutside see `DataPlaneOptions`. */
export function assembleAgent(
  config: AgentConfig,
  passesOutside: boolean,
  world: AgentWorld,
): Agent {
  const { clock, log, softwareVersion, processFigures } = world;
  let agentId = "";
  let metricsAddress = "";
  const { routes, trustForwardedFor } = config;
  const tap = new RequestTap(clock);
  const accessLog = new AccessLog(log, config.accessLog, tap);
  const tracing = tracingOf(config, world);
  const options = {
    id: () => agentId,
    metricsAddress: () => metricsAddress,
    config,
    routes,
    routeHosts: routeHostsOf(config),
    accessLog,
    trustForwardedFor,
    passesOutside,
    tracing,
  };
  const inbound = inboundPorts(config, { clock, accessLog, tracing });
  const plane = new DataPlane({ ...options, takeServed: inbound.takeServed }, world);
  const pages = adminPages({
    agentId: () => agentId,
    version: softwareVersion,
    config: () => config.sources,
    whyNotReady: () => plane.whyNotReady(),
    services: () => plane.table.entries(),
    instances: () => plane.instances(),
    watch: () => plane.connection,
    nowMs: () => clock.nowMs(),
    tap,
    inboundServices: inbound.services,
    metrics: () =>
      agentMetrics({
        version: softwareVersion,
        nowMs: clock.nowMs(),
        watch: plane.connection,
        lastHeardAtMs: plane.lastHeardAtMs,
        services: plane.table.entries(),
        inFlight: plane.path.inFlight,
        process: processFigures(),
      }),
  });
  return {
    handler: plane.path,
    inbound: inbound.entrances,
    pages,
    start(id, bound) {
      agentId = id;
      metricsAddress = bound.admin;
      plane.start();
      for (const instance of inbound.registered(bound.inbound))
        plane.add(instance, inbound.located);
    },
    async leave(drainMs) {
      await Promise.all(config.instances.map((local) => drain(plane, local, world, drainMs)));
      await plane.deregister();
    },
    stop: () => Promise.all([plane.stop(), world.spans?.stop()]).then(() => undefined),
  };
}

/** Takes a local instance out of the mesh, and logs how that went. */
async function drain(
  plane: DataPlane,
  local: LocalInstance,
  world: AgentWorld,
  drainMs: number,
): Promise<void> {
  const { log } = world;
  const report = await drainInstance(plane, local, world, drainMs);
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

function tracingOf({ traceRate: rate }: AgentConfig, { spans, clock, random }: AgentWorld) {
  return spans && new Tracing({ writer: spans, clock, random, rate });
}

function routeHostsOf({ tls, routeHosts, listen }: AgentConfig): readonly string[] {
  // Browsers read nothing from a port whose certificate is for another name than the page's.
  return tls.cert === undefined ? [...routeHosts, withoutPort(listen)] : [ANY_HOST];
}
