import { explainBackupMove } from "../../../api/service-explanation.ts";
import { DataPlane, type DataPlaneDependencies } from "../../../proxy/data-plane.ts";
import { AccessLog, type Tap } from "../../../proxy/telemetry/access-log.ts";
import { RequestTap } from "../../../proxy/telemetry/request-tap.ts";
import type { ServiceEntry } from "../../../proxy/upstream/service-table.ts";
import type { SettingSource } from "../../../shared/config/parse-settings.ts";
import { formatDuration } from "../../../shared/core/duration-text.ts";
import type { CertificateState } from "../../../shared/core/gateway-report.ts";
import { hasPortChanged, portOf } from "../../../shared/core/host-port.ts";
import type { MetricFamily } from "../../../shared/core/metrics-text.ts";
import type { ServiceKey } from "../../../shared/core/names.ts";
import { DEFAULT_RESTART_HOLD_MS } from "../../../shared/core/restart-hold.ts";
import type { ClosedPort, DockerProblem } from "../../../shared/core/status-report.ts";
import type { AdminRoutes } from "../../../shared/http/admin-http.ts";
import type { ListenerSpec } from "../../../shared/listener/listener.ts";
import type { TrafficCounters } from "../../../telemetry/core/tap/traffic-counters.ts";
import { agentMetrics, type ProcessStats } from "../admin/metrics.ts";
import { adminPages } from "../admin/pages.ts";
import { whyNotServing } from "../admin/readiness.ts";
import { TapResponder, type WorkerTapSource } from "../admin/tap-answers.ts";
import { trafficPage } from "../admin/traffic-page.ts";
import { defaultAgentId } from "../config/schema.ts";
import type { ConfigChange } from "./change.ts";
import { IDLE_GRACE_MS, ListenerSet } from "./listener-set.ts";
import { type InstanceDependencies, LocalInstances } from "./local-instances.ts";
import {
  type ProxyConfig,
  type ProxyPlan,
  type ProxyRoleOptions,
  perProcessConfig,
} from "./settings.ts";
import { type TakeOverDependencies, waitForCurrentRules } from "./take-over.ts";
import { type TraceDependencies, TraceExport } from "./trace-export.ts";

export interface ProxyDependencies
  extends DataPlaneDependencies,
    InstanceDependencies,
    TakeOverDependencies,
    TraceDependencies {
  readonly processStats: () => ProcessStats;
  /** Whether the process has received its `restartSignal`. */
  readonly isRestarting?: () => boolean;
  /** In a worker process, the request tap that replaces the proxy's own. */
  readonly tap?: Tap;
  /** Set in the primary process of an agent with workers. */
  readonly workers?: WorkerTapSource | undefined;
}

export interface ProxyStatusSource {
  whyNotReady?(): readonly string[];
  metrics?(): readonly MetricFamily[];
  closedUpstreams?(): ReadonlyMap<ServiceKey, boolean>;
  closedPorts?(): readonly ClosedPort[];
  dockerProblems?(): readonly DockerProblem[];
  certificates?(): readonly CertificateState[];
}

/**
 * A data plane with its listeners, local instances and admin pages. A proxy has one identity for its whole lifetime;
 * `prepare` changes its configuration.
 */
export class MeshProxy {
  readonly plane: DataPlane;
  readonly tap: RequestTap;
  readonly traces: TraceExport;
  readonly instances: LocalInstances;
  /** The listeners for proxied requests. The port of the first listener is part of the default agent id. */
  readonly listeners = new ListenerSet(
    () => this.#config.closeTimeout,
    () => this.#config.closeIdleTimeout,
  );
  /** The admin listeners. The addresses under the keys `admin` and `metrics` are reported to the control plane. */
  readonly adminListeners = new ListenerSet();
  readonly #deps: ProxyDependencies;
  readonly #accessLog: AccessLog;
  readonly #statusSources: ProxyStatusSource[] = [];
  #config: ProxyConfig;
  #id = "";
  #closed: Promise<void> | undefined;

  /** Opens no port and no connection. The proxy starts when its first configuration is committed. */
  constructor(config: ProxyConfig, traits: ProxyRoleOptions, deps: ProxyDependencies) {
    const { clock, log, workers } = deps;
    this.#config = config;
    this.#deps = deps;
    this.tap = new RequestTap(clock);
    const accessLog = new AccessLog(log, config.accessLog, deps.tap ?? this.tap);
    this.#accessLog = accessLog;
    const tracing = new TraceExport(deps, () => this.plane.path.drops);
    this.traces = tracing;
    const services = () => this.plane.table.entries();
    const taps = new TapResponder({ clock, tap: this.tap, services, workers });
    this.plane = new DataPlane(
      {
        ...traits,
        id: () => this.#id,
        config: perProcessConfig(config),
        routes: [],
        accessLog,
        tracing,
        metrics: () => ({
          metricsAddress: this.adminAddress,
          meshMetricsAddress: this.adminListeners.addresses.get("metrics") ?? "",
        }),
        takeServed: () => this.instances.takeServed(),
        taps: {
          served: () => this.instances.services(),
          answer: (question) => taps.answer(question),
        },
        status: {
          closedPorts: () => this.#statusSources.flatMap((source) => source.closedPorts?.() ?? []),
          setupWarnings: () => this.instances.setupWarnings(),
          dockerProblems: () =>
            this.#statusSources.flatMap((source) => source.dockerProblems?.() ?? []),
          mismatchOf: (key) => this.instances.mismatchOf(key),
        },
        onRegistration: (view) => this.instances.registrationChanged(view),
      },
      deps,
    );
    const { settingsOf, path } = this.plane;
    const pathOptions = {
      clock,
      accessLog,
      tracing,
      log,
      settingsOf,
      filters: path.filters,
      trustedProxies: () => path.trustedProxies,
    };
    this.instances = new LocalInstances(this.plane, () => this.#config, pathOptions, deps);
  }

  /** The agent id, which does not change after the start; `""` before the start. */
  get id(): string {
    return this.#id;
  }

  /** The bound `host:port` of the admin port; `""` if there is none. */
  get adminAddress(): string {
    return this.adminListeners.addresses.get("admin") ?? "";
  }

  /** Prepares the switch from the current configuration to `plan`. */
  async prepare(
    plan: ProxyPlan,
    listeners: readonly ListenerSpec[],
    change: ConfigChange,
  ): Promise<void> {
    const { config, routes = [], routeHosts = [], upstreams = [], instances = [] } = plan;
    change.onCommit(() => {
      this.#config = config;
      this.#accessLog.mode = config.accessLog;
      const { trustForwardedFor } = config;
      this.plane.reconfigure({
        config: perProcessConfig(config),
        routes,
        routeHosts,
        trustForwardedFor,
        upstreams,
      });
    });
    this.traces.prepare(config, change);
    // A worker also shares ports, but has no saved state.
    if (change.bind.takeOver && this.#deps.hasPredecessor) await this.#catchUp(listeners, change);
    this.listeners.prepare(listeners, change);
    const register = await this.instances.prepare(instances, change);
    change.onCommit(() => {
      if (this.#id === "") this.#start([...this.listeners.addresses.values()][0]);
      else this.plane.announceChanges();
      register();
    });
  }

  addStatus(source: ProxyStatusSource): void {
    this.#statusSources.push(source);
  }

  /** Empty when the proxy is ready. */
  whyNotReady(): string[] {
    const whyShutOut = this.#deps.identity?.whyUnusable?.();
    return [
      ...this.plane.whyNotReady(),
      ...(whyShutOut === undefined ? [] : [whyShutOut]),
      ...this.#statusSources.flatMap((source) => source.whyNotReady?.() ?? []),
    ];
  }

  /** The local instances that callers cannot reach yet, each with the cause. */
  whyNotServing(): string[] {
    return whyNotServing(this.plane.instances());
  }

  metrics(): MetricFamily[] {
    const { clock, softwareVersion, processStats, identity } = this.#deps;
    const { plane } = this;
    const certificates = this.#statusSources.flatMap((source) => source.certificates?.() ?? []);
    const byName = new Map(certificates.map((one) => [one.name, { id: one.name, ...one }]));
    return agentMetrics({
      version: softwareVersion,
      nowMs: clock.nowMs(),
      watch: plane.connection,
      lastHeardAtMs: plane.lastHeardAtMs,
      ...plane.table.measured(),
      served: this.instances.totals(),
      inFlight: plane.path.inFlight,
      closedUpstreams: this.#statusSources.flatMap((source) => [
        ...(source.closedUpstreams?.() ?? []),
      ]),
      rejectedCount: this.#accessLog.rejectedCount,
      unroutedCount: this.#accessLog.unroutedCount,
      outsideHosts: plane.outside?.counter.read(),
      dropped: plane.path.drops.totals,
      process: processStats(),
      svids: [...(identity?.svids() ?? []), ...byName.values()],
    }).concat(this.#statusSources.flatMap((source) => source.metrics?.() ?? []));
  }

  /** Returns the request counters. @param only default: all services and outside hosts that this proxy calls */
  async traffic(only?: readonly ServiceEntry[]): Promise<TrafficCounters> {
    const { table, outside } = this.plane;
    const page = await trafficPage(only ?? [...table.entries()], this.#deps.clock);
    return only ? page : { ...page, outsideHosts: outside?.counter.read() };
  }

  pages(): AdminRoutes {
    const { clock, softwareVersion } = this.#deps;
    return adminPages({
      agentId: () => this.#id,
      version: softwareVersion,
      config: () => this.#effectiveSettings(),
      whyNotReady: () => this.whyNotReady(),
      metrics: () => this.metrics(),
      services: () => this.plane.table.entries(),
      traffic: (only) => this.traffic(only),
      instances: () => this.plane.instances(),
      watch: () => this.plane.connection,
      nowMs: () => clock.nowMs(),
      backupMovesOf: (key) =>
        this.plane
          .reviewBackupMoves()
          .filter(({ service }) => service === key)
          .map((move) => explainBackupMove(this.#id, move, clock.wallMs())),
      tap: this.tap,
      inboundServices: () => this.instances.services(),
    });
  }

  /**
   * Drains and deregisters the local instances, but keeps serving requests. See `LocalInstances.leave`.
   * @param limitMs 0 for instances that have already exited
   * @param holdMs how long callers wait for a replacement; 0 for instances that will not return
   */
  leave(limitMs = Infinity, holdMs = this.#holdAtShutdownMs()): Promise<void> {
    return this.instances.leave(limitMs, holdMs);
  }

  #holdAtShutdownMs(): number {
    const { restartHold, restartSignal } = this.#config;
    if (restartSignal === undefined) return restartHold ?? 0;
    return this.#deps.isRestarting?.() ? (restartHold ?? DEFAULT_RESTART_HOLD_MS) : 0;
  }

  /** Closes the request and inbound ports immediately, and resolves when their connections have ended. */
  closeListeners(): Promise<void> {
    this.#closed ??= this.#closeListeners();
    return this.#closed;
  }

  async #closeListeners(): Promise<void> {
    const { clock, log } = this.#deps;
    const message = `waiting for open requests and connections, for at most ${formatDuration(this.#config.closeTimeout)} (--close-timeout)`;
    const cancel = clock.after(2 * IDLE_GRACE_MS, () => log.info({}, message));
    await Promise.all([this.listeners.close(), this.instances.close()]).finally(cancel);
  }

  /** Reports the request port as bound, not as configured, so that `weir check` does not test another agent's port. */
  #effectiveSettings(): SettingSource[] {
    const bound = this.listeners.addresses.get("listen");
    return this.#config.sources.map((one) => {
      const hasMoved =
        one.name === "listen" && bound !== undefined && hasPortChanged(String(one.value), bound);
      return hasMoved ? { ...one, value: bound } : one;
    });
  }

  /** Connects to the control plane before any port is bound. */
  async #catchUp(listeners: readonly ListenerSpec[], change: ConfigChange): Promise<void> {
    const addresses = listeners.map(({ address }) => address);
    // The number of a port that the system chooses is not known yet, so the id must be unique in another way.
    if (portOf(addresses[0] ?? "") === 0)
      this.#start(undefined, defaultAgentId(this.#deps.newId().slice(-8), "agent"));
    else this.#start(addresses[0]);
    await waitForCurrentRules(this.plane, addresses, change, this.#deps);
  }

  #start(listen = ":0", id = defaultAgentId(portOf(listen) ?? 0, "agent")): void {
    this.#id = this.#config.id || id;
    this.plane.start();
  }
}
