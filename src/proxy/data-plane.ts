import type { LeaseIdentifier } from "../client/attach-source.ts";
import type { StreamDependencies } from "../client/client-dependencies.ts";
import type { ConnectionState } from "../client/connection-loop.ts";
import { ControlPlaneClient } from "../client/control-plane-client.ts";
import type { EndpointWatch } from "../client/endpoint-watch.ts";
import { FirstListing } from "../client/first-listing.ts";
import { HealthMonitor, type ProbePlan } from "../client/health-monitor.ts";
import { InstanceAddressFinder } from "../client/instance-locator.ts";
import { buildInstanceReport, type RegisteredInstance } from "../client/instance-report.ts";
import type { AgentSnapshotStore } from "../client/last-known-good.ts";
import type { LocalInstance } from "../client/local-instance.ts";
import { type InstanceLabels, withLabelsOf } from "../client/local-instance.ts";
import type { RegistrationView } from "../client/local-registration.ts";
import { machineAddress } from "../client/own-address.ts";
import { RecentExits } from "../client/recent-exits.ts";
import type { RegistrationClient } from "../client/registration-client.ts";
import { createEndpointSaver } from "../client/state-saver.ts";
import type { AgentHello } from "../client/watch-source.ts";
import type { MeshIdentity } from "../identity/mesh-identity.ts";
import { routeTable } from "../routing/core/match.ts";
import type { ApplicationExit } from "../shared/core/application-exit.ts";
import type { BackupMoveReport } from "../shared/core/backup-move.ts";
import type { Address, Health } from "../shared/core/instance.ts";
import { type ServiceKey, serviceKey } from "../shared/core/names.ts";
import {
  HEALTHY_PROBE_STATE,
  type ProbeState,
  STARTING_PROBE_STATE,
} from "../shared/core/probe-state.ts";
import { parseSpiffeId } from "../shared/core/spiffe-id.ts";
import type { FailoverReport, LocalStatus } from "../shared/core/status-report.ts";
import { VersionVector } from "../shared/core/version-vector.ts";
import type { LocalNetwork } from "../shared/network/local-network-types.ts";
import type { Prober, ViaAgentProber } from "../shared/probe/prober.ts";
import { repeatTogether } from "../shared/timing/repeat.ts";
import type { RetriedSave } from "../shared/timing/retried-save.ts";
import type { DataPlaneOptions } from "./data-plane-options.ts";
import type { PortBlocker } from "./direct-access.ts";
import { FailoverMonitor } from "./failover/failover-monitor.ts";
import type { FilterDependencies } from "./filters/filter-dependencies.ts";
import { ReachabilityMonitor } from "./health/reachability.ts";
import { SharedLimitSync } from "./limits/shared-limits.ts";
import { MeshSecurity } from "./mesh-security.ts";
import { TrustedProxies } from "./request/client-address.ts";
import { createServiceLookups, MeshHostDetector } from "./request/mesh-host-detector.ts";
import { OutsideHosts } from "./request/outside-hosts.ts";
import { OutboundRequestHandler, SERVICE_WAIT_MS } from "./request/request-path.ts";
import { SessionAffinity, type SessionTokenSigner } from "./request/sessions.ts";
import { settingsFor } from "./settings.ts";
import { AccessLog } from "./telemetry/access-log.ts";
import { BackupMoveReporter } from "./telemetry/backup-move-reporter.ts";
import { soleSource, TrafficReporter, withoutOperations } from "./telemetry/traffic-reporter.ts";
import { directUplink, type Uplink, type UplinkFactory } from "./uplink.ts";
import { AllowedSockets } from "./upstream/allowed-sockets.ts";
import { poolKey } from "./upstream/attempt-target.ts";
import { type ClosePoolConnections, LongConnectionCloser } from "./upstream/long-connections.ts";
import { ServiceTable } from "./upstream/service-table.ts";
import { SessionDrains } from "./upstream/session-drains.ts";

const TRAFFIC_MS = 1_000;

export interface DataPlaneDependencies extends StreamDependencies {
  /** Finds the machine's addresses. Without it, unspecified addresses default to 127.0.0.1. */
  readonly network?: LocalNetwork;
  /** Default: the process has not joined the mesh, and uses no mutual TLS. */
  readonly identity?: MeshIdentity | undefined;
  /** Default: the applications' own ports are never closed. */
  readonly portBlocker?: PortBlocker | undefined;
  /** Opens the link to the control plane. Default: this process opens its own Watch stream. */
  readonly openUplink?: UplinkFactory | undefined;
  /** Returns the calling services, for cases in which another process registers the instances. */
  readonly sources?: (() => readonly string[]) | undefined;
  readonly prober: Prober;
  readonly tunnelProber?: ViaAgentProber;
  readonly handshakeProber?: ViaAgentProber;
  readonly lastKnownGood: AgentSnapshotStore;
  /** Signs session tokens. Default: sessions are disabled. */
  readonly signer?: SessionTokenSigner;
  /** Without these dependencies, no filters run, and rules that restrict access reject all requests. */
  readonly filters?: FilterDependencies;
  /** Closes the connections to one process of an endpoint; `key` comes from `poolKey`. */
  readonly retirePool: (key: string) => void;
  readonly cutPool: ClosePoolConnections;
}

type Hello = Omit<AgentHello, "softwareVersion">;

const NOT_STARTED = {
  isConnected: false,
  isRefused: false,
  address: "",
  replicaId: "",
  problem: "not started",
};

/**
 * The core that the agent and the library share: it watches services, registers and probes local instances, and routes
 * requests. It does not own the sockets that carry requests.
 */
export class DataPlane {
  readonly table: ServiceTable;
  readonly path: OutboundRequestHandler;
  readonly outside: OutsideHosts | undefined;
  /** `undefined` if this process has no mesh identity. */
  readonly security: MeshSecurity | undefined;
  #options: DataPlaneOptions;
  #configured: ReadonlySet<ServiceKey> = new Set();
  /** Label updates that override the labels with which the instances were added. */
  readonly #labels = new Map<string, InstanceLabels>();
  readonly #probes = new Map<string, ProbePlan>();
  /** The keys of the local instances. An application makes calls before it listens, and so before it is located. */
  readonly #added = new Set<string>();
  /** The local instances, with their resolved addresses. */
  readonly #located = new Map<string, LocalInstance>();
  #announced: { readonly hello: Hello; readonly watch: EndpointWatch } | undefined;
  readonly #deps: DataPlaneDependencies;
  readonly #saver: RetriedSave;
  readonly #monitor: HealthMonitor;
  readonly #locator: InstanceAddressFinder | undefined;
  readonly ejections: ReachabilityMonitor;
  readonly #client: ControlPlaneClient;
  readonly #sockets: AllowedSockets;
  readonly #sessionDrains: SessionDrains | undefined;
  readonly #longConnections: LongConnectionCloser;
  readonly #seen = new VersionVector();
  #watch: Uplink | undefined;
  /** `undefined` unless all services are watched. */
  readonly #listing: FirstListing | undefined;
  #registrations: RegistrationClient | undefined;
  readonly #traffic = new TrafficReporter();
  readonly #moveReporter: BackupMoveReporter;
  readonly #exits = new RecentExits();
  #backupMoves: readonly BackupMoveReport[] = [];
  #hasReportedEarly = false;
  readonly #failoverMonitor: FailoverMonitor;
  #failovers: readonly FailoverReport[] = [];
  #saveError = "";
  #cancelTraffic: () => void = () => undefined;

  /** The cached result of `caller`, which rules may need for every request. */
  #caller: string | undefined;

  /** Returns this process's own service as a caller, `NAMESPACE/SERVICE`; `""` if it is unknown. */
  readonly caller = (): string => {
    this.#caller ??= this.#certifiedService() ?? soleSource(this.#sources());
    return this.#caller;
  };

  constructor(options: DataPlaneOptions, deps: DataPlaneDependencies) {
    const { clock, random, log, prober, lastKnownGood } = deps;
    const { config, routes, routeHosts, trustForwardedFor = [], passesOutside } = options;
    const { accessLog = new AccessLog(log) } = options;
    this.#options = options;
    this.#deps = deps;
    this.#moveReporter = new BackupMoveReporter(clock, log);
    this.#client = new ControlPlaneClient(config.controlPlane, deps);
    this.#sockets = new AllowedSockets(config.unixSockets, deps.network?.machine);
    const locating = { controlPlanes: config.controlPlane, prober, clock, log };
    this.#locator =
      deps.network && new InstanceAddressFinder({ ...locating, network: deps.network });
    this.#sessionDrains = deps.signer && new SessionDrains(clock);
    this.#longConnections = new LongConnectionCloser(deps);
    this.table = this.#newTable();
    this.#listing = config.subscribeAll
      ? new FirstListing(clock, random, options.onListing)
      : undefined;
    const { identity, network, portBlocker } = deps;
    this.security =
      identity &&
      new MeshSecurity(this.table, {
        clock,
        log,
        identity,
        network,
        portBlocker,
        onDirectAccess: (key, label) => this.#registrations?.setDirectAccess(key, label),
        isOwn: ({ registrationId }) =>
          this.instances().some((one) => one.registrationId === registrationId),
        report: (key, endpoint) => this.#announced?.watch.reportRequests(key, [endpoint]),
      });
    const content = () => ({ services: this.table.saved(), positions: this.#seen.list() });
    this.#saver = createEndpointSaver({ store: lastKnownGood, clock, log, content });
    this.#subscribe();
    this.restore();
    this.ejections = new ReachabilityMonitor({
      ...deps,
      onReachability: ({ key }) => this.table.reachabilityChanged(key),
    });
    this.#failoverMonitor = new FailoverMonitor({
      table: this.table,
      ejections: this.ejections,
      longConnections: this.#longConnections,
      clock,
      random,
    });
    this.outside = passesOutside ? new OutsideHosts(options.refusesOutside) : undefined;
    this.path = new OutboundRequestHandler({
      clock,
      random,
      table: this.table,
      routes: routeTable(
        config.namespace,
        routes,
        routeHosts,
        options.upstreams,
        options.routesByConnection,
      ),
      caller: this.caller,
      log,
      accessLog,
      ejections: this.ejections,
      trustedProxies: new TrustedProxies(trustForwardedFor),
      outside: this.outside,
      undeclared: passesOutside ? undeclaredNames(this.table, options, deps) : undefined,
      sessions: deps.signer && new SessionAffinity(deps.signer),
      tracing: options.tracing,
      gatewayRoute: options.gatewayRoute,
      filters: deps.filters && { deps: deps.filters, log, newId: deps.newId },
    });
    if (network !== undefined) this.#findMachineAddress(network);
    this.#monitor = new HealthMonitor({
      clock,
      random,
      prober,
      onChange: (key, health, detail) => this.setHealth(key, health, detail),
    });
  }

  get connection(): ConnectionState {
    return this.#watch?.state ?? NOT_STARTED;
  }

  /** Monotonic time of the last message from a control plane; `undefined` before the first. */
  get lastHeardAtMs(): number | undefined {
    return this.#watch?.lastHeardAtMs;
  }

  readonly settingsOf = (service: ServiceKey) => this.table.use(service);

  instances(): RegistrationView[] {
    return this.#registrations?.views() ?? [];
  }

  /** Passes registrations between processes that share an instance. */
  get handover(): Pick<RegistrationClient, "describe" | "standBy" | "resume"> | undefined {
    return this.#registrations;
  }

  /** Logs new moves to and from backups. @returns the current and recent moves of this process and its workers */
  reviewBackupMoves(): readonly BackupMoveReport[] {
    const own = this.#moveReporter.review(this.table.inUse());
    this.#backupMoves = this.#watch?.shareBackupMoves?.(own) ?? own;
    return this.#backupMoves;
  }

  get replicas(): readonly string[] {
    return this.#client.addresses;
  }

  replacedLease(key: string): LeaseIdentifier | undefined {
    return this.#registrations?.replacedLease(key);
  }

  /** Connects to the control plane. Call it once the agent id is known. */
  start(): void {
    const { id, onConnection, onRegistration, taps } = this.#options;
    const { clock, newId } = this.#deps;
    const limits = new SharedLimitSync(this.table, clock);
    const hello = this.#hello(newId());
    const onReportsDropped = (count: number): void =>
      this.path.drops.add("traffic_report", count, "no control plane is connected");
    this.#watch = (this.#deps.openUplink ?? directUplink)(
      { table: this.table, limits, onReportsDropped },
      (parts) => {
        const options = {
          ...parts,
          seen: this.#seen,
          listing: this.#listing,
          onConnection,
          onTap: taps?.answer,
          save: () => this.#saver.save(),
          onWelcome: () => this.#reportStatusEarly(),
        };
        this.#announced = { hello, watch: this.#client.watch(hello, options) };
        return this.#announced.watch;
      },
    );
    this.#registrations = this.#client.registrations({
      clientId: id(),
      onChange: (instance) => {
        this.#caller = undefined;
        onRegistration?.(instance);
      },
    });
    this.security?.start();
    this.#watch.start();
    this.#cancelTraffic = repeatTogether(clock, TRAFFIC_MS, () => {
      const served = this.#options.takeServed?.() ?? [];
      const callers = this.security?.secondPassed() ?? [];
      const sent = this.#traffic.take(this.table.inUse(), this.#gateway() ?? this.#sources());
      if (!this.connection.isConnected) onReportsDropped(served.length);
      const all = [...sent, ...served, ...callers];
      this.#watch?.reportTraffic(
        this.#options.config.operations ? all : all.map(withoutOperations),
      );
      this.#watch?.reportDemand(() => limits.takeDemand());
      this.reviewBackupMoves();
      this.table.review(clock.nowMs());
      this.#failoverMonitor.review(clock.nowMs());
      this.#reportWithFailovers();
      this.#hasReportedEarly = false;
      this.table.forgetUnused();
      this.table.applyHeld();
      this.table.expireRestarts(clock.nowMs());
      this.#caller = undefined;
    });
  }

  /**
   * Keeps an instance registered. An instance with a probe is registered after the first probe result.
   * @param onLocated receives the instance with its resolved address, and again whenever that address changes
   */
  add(given: LocalInstance, onLocated?: (local: LocalInstance) => void): void {
    const register = (local: LocalInstance): void => {
      onLocated?.(local);
      this.#located.set(local.key, local);
      this.allowSocket(local.instance.address);
      this.#registrations?.add(withLabelsOf(local, this.#labels.get(local.key) ?? local));
      this.#startProbe(local, STARTING_PROBE_STATE);
    };
    this.#forgetInstance(given.key);
    this.#added.add(given.key);
    this.#caller = undefined;
    if (this.#locator === undefined) register(given);
    else this.#locator.add(given, register);
  }

  /** Allows requests to the Unix socket of a local instance. Other addresses are always allowed. */
  allowSocket(address: Address): void {
    if (this.#sockets.add(address)) this.table.socketsChanged();
  }

  /** Replaces an instance's health check. The registration and any drain by an operator are kept. */
  changeProbe(key: string, probe: ProbePlan): void {
    this.#probes.set(key, probe);
    const local = this.#located.get(key);
    if (local !== undefined)
      this.#startProbe(
        local,
        this.#monitor.healthOf(key) === "healthy" ? HEALTHY_PROBE_STATE : STARTING_PROBE_STATE,
      );
  }

  /** Notifies the control plane if the agent's admin ports or the services of its inbound listeners have changed. */
  announceChanges(): void {
    if (this.#announced === undefined) return;
    const { hello: former, watch } = this.#announced;
    const hello = this.#hello(former.runId ?? "");
    if (JSON.stringify(hello) === JSON.stringify(former)) return;
    this.#announced = { hello, watch };
    watch.changeHello(hello);
  }

  relabel(key: string, labels: InstanceLabels): void {
    this.#labels.set(key, labels);
    this.#registrations?.relabel(key, labels);
  }

  announceRestart(key: string, announcement: string): void {
    this.#registrations?.announceRestart(key, announcement);
  }

  /** While one of this process's own instances is paused, its requests do not wait for other paused instances. */
  setPaused(isPaused: boolean): void {
    this.path.pauses.setCallerPaused(isPaused);
    this.table.wakeWaiting();
  }

  /** Applies new routes, subscriptions and service settings to subsequent requests. */
  reconfigure(
    changes: Required<
      Pick<DataPlaneOptions, "config" | "routes" | "routeHosts" | "trustForwardedFor" | "upstreams">
    >,
  ): void {
    const { config, routes, routeHosts, trustForwardedFor, upstreams } = changes;
    this.#options = { ...this.#options, ...changes };
    this.path.reconfigure(
      routeTable(config.namespace, routes, routeHosts, upstreams, this.#options.routesByConnection),
      new TrustedProxies(trustForwardedFor),
    );
    this.table.settingsChanged();
    this.#subscribe();
  }

  /** Sets an instance's health, as its health check or the application itself reports it. */
  setHealth(key: string, health: Health, detail: string): void {
    this.#registrations?.healthChanged(key, health, detail);
    this.security?.directAccess.healthChanged(key);
    if (health === "unhealthy") this.#reportStatusEarly();
  }

  /** Tells the control plane how the application of some instances has ended. They may be deregistered already. */
  reportExit(exit: ApplicationExit, instances: readonly RegisteredInstance[]): void {
    for (const one of instances) this.#exits.add(one, exit, this.#deps.clock.nowMs());
    this.#announced?.watch.reportStatus(() => this.#status());
  }

  /** Deregisters one instance. Resolves when a server has confirmed it, or after 2 s. */
  async remove(key: string): Promise<void> {
    this.#forgetInstance(key);
    this.#locator?.remove(key);
    this.security?.directAccess.forget(key);
    this.#monitor.remove(key);
    await this.#registrations?.remove(key);
  }

  /** Deregisters instances that an earlier process has left behind. */
  deregisterFormer(leases: readonly LeaseIdentifier[]): void {
    this.#registrations?.deregisterFormer(leases);
  }

  /** See `RegistrationClient.expectNoReconnect`. */
  expectNoReconnect(): void {
    this.#registrations?.expectNoReconnect();
  }

  /** Deregisters all local instances. Requests are still served. */
  async deregister(): Promise<void> {
    this.#locator?.stop();
    this.#monitor.stop();
    await this.#registrations?.stop();
  }

  /** Leaves the control plane and saves the known endpoints. Stop accepting requests first. */
  async stop(): Promise<void> {
    this.#cancelTraffic();
    // A short-lived program can stop before its next periodic report.
    if (this.reviewBackupMoves().length > 0)
      this.#announced?.watch.reportStatus(() => this.#status());
    this.table.expireRestarts(Number.POSITIVE_INFINITY);
    this.security?.stop();
    await this.#watch?.stop();
    this.ejections.stop();
    this.#sessionDrains?.stop();
    this.#longConnections.stop();
    await this.#saver.stop();
  }

  /** The services whose saved state the control plane has neither replaced nor refused to replace. */
  get outdated(): ServiceKey[] {
    return [...this.table.entries()]
      .filter(({ origin, isRefused }) => origin === "saved" && !isRefused)
      .map(({ key }) => key);
  }

  /** Returns the reasons why the data plane is not ready. Empty once all configured services are loaded. */
  whyNotReady(): string[] {
    if (this.#watch === undefined) return ["the listener is not open yet"];
    const { subscribe } = this.#options.config;
    const { isConnected, address, problem } = this.#watch.state;
    const server = isConnected ? `${address} has not answered` : `no control plane: ${problem}`;
    const missing = subscribe
      .map(({ namespace, service }) => serviceKey(namespace, service))
      .filter((key) => this.table.entry(key)?.origin === "waiting")
      .map((key) => `nothing is known of ${key} yet (${server})`);
    return [...missing, ...this.whyNotListed()];
  }

  /** Returns why a watch of all services may still lack some of them. */
  whyNotListed(): string[] {
    return this.#listing?.whyNotReady(this.table.hasSaved, this.connection) ?? [];
  }

  #reportWithFailovers(changed?: ServiceKey): void {
    const failovers = this.#failoverMonitor.reports(changed);
    this.#failovers = this.#watch?.shareFailovers?.(failovers) ?? failovers;
    this.#announced?.watch.reportStatus(() => this.#status());
  }

  #certifiedService(): ServiceKey | undefined {
    const own = parseSpiffeId(this.#deps.identity?.svids()[0].id ?? "");
    return own?.role === "service" ? (own.name as ServiceKey) : undefined;
  }

  /** Returns the name of a service's settings. An import without its own settings uses those of the local service. */
  #settingsKeyOf(key: ServiceKey): ServiceKey {
    const local = this.table.failovers?.originOf(key);
    return local === undefined || this.#options.config.services.has(key) ? key : local;
  }

  #ownServices(): string[] {
    const keys = new Set([...this.#added, ...this.instances().map(({ key }) => key)]);
    return Array.from(keys, (key) => key.slice(0, key.lastIndexOf("/")));
  }

  #status(): LocalStatus {
    const { status } = this.#options;
    // Keep the first of consecutive errors, because each retry names another temporary file and would cause a report.
    const { failure } = this.#saver;
    this.#saveError = failure === undefined ? "" : this.#saveError || failure.message;
    const listed = this.instances().flatMap(
      (view) =>
        buildInstanceReport(
          view,
          this.#monitor.lastCheckOf(view.key),
          status?.mismatchOf(view.key),
        ) ?? [],
    );
    return {
      instances: [...listed, ...this.#exits.reports(this.#deps.clock.nowMs())],
      closedPorts: status?.closedPorts() ?? [],
      saveError: this.#saveError,
      setupWarnings: status?.setupWarnings() ?? [],
      dockerProblems: status?.dockerProblems() ?? [],
      failovers: this.#failovers,
      backupMoves: this.#backupMoves,
    };
  }

  /** Sends at most one report between two periodic reports, so that a cause arrives together with its failure. */
  #reportStatusEarly(): void {
    this.#hasReportedEarly ||= this.#announced?.watch.reportStatus(() => this.#status()) === true;
  }

  #findMachineAddress(network: LocalNetwork): void {
    const { keys } = this.path;
    // Use a preliminary address, because requests may arrive while the control plane's name is being resolved.
    keys.machineAddress = network.firstAddress?.() ?? keys.machineAddress;
    void machineAddress(this.#options.config.controlPlane, network).then((address) => {
      keys.machineAddress = address;
    });
  }

  #hello(runId: string): Hello {
    const { config, id, metrics, taps, gatewayRoute = "" } = this.#options;
    return {
      agentId: id(),
      runId,
      isDataPlane: true,
      failsOver: this.table.failovers !== undefined,
      locality: config.locality,
      ...metrics?.(),
      gatewayRoute,
      program: this.#options.program,
      taps: taps && { served: taps.served() },
    };
  }

  #startProbe({ key, probe }: LocalInstance, state: ProbeState): void {
    const changed = this.#probes.get(key);
    if (probe === undefined) this.#monitor.remove(key);
    else if (changed === undefined) this.#monitor.add(key, probe, state);
    else {
      // Keep the host of the original probe, because the application was found at that host.
      const target = { ...changed.target, host: probe.target.host };
      this.#monitor.add(
        key,
        { ...changed, target, ...(probe.prober && { prober: probe.prober }) },
        state,
      );
    }
  }

  #forgetInstance(key: string): void {
    this.#added.delete(key);
    this.#labels.delete(key);
    this.#probes.delete(key);
    this.#located.delete(key);
  }

  /** Returns the name under which a gateway reports traffic: its Route's name, unless a service has that name. */
  #gateway(): [string] | undefined {
    const { gatewayRoute: key } = this.#options;
    return key && this.table.entry(key)?.set.endpoints().length === 0 ? [key] : undefined;
  }

  /** Returns the services that may be making this process's calls. They are sorted, so that equal agents report alike. */
  #sources(): readonly string[] {
    return [...new Set(this.#deps.sources?.() ?? this.#ownServices())].sort();
  }

  #subscribe(): void {
    const { subscribe } = this.#options.config;
    this.#configured = new Set(subscribe.map((of) => serviceKey(of.namespace, of.service)));
    for (const { namespace, service } of subscribe) this.table.watch(namespace, service);
  }

  #newTable(): ServiceTable {
    const { config } = this.#options;
    const { clock, log, random, retirePool } = this.#deps;
    let seed: number | undefined;
    return new ServiceTable({
      clock,
      log,
      wantsAll: config.subscribeAll,
      settingsOf: (key) => {
        const current = this.#options.config;
        if (current.pool.maxEndpoints !== undefined) seed ??= random() * 2 ** 32;
        return settingsFor(current, this.#settingsKeyOf(key), seed);
      },
      sockets: this.#sockets,
      callerId: () => this.#deps.identity?.svids()[0].id ?? this.caller(),
      modeOf: () => this.#deps.identity?.trust().mode,
      regionsOf: () => this.#deps.identity?.trust().regions,
      foreignRequests: () => this.security?.foreign,
      identityOf: this.#deps.identity && (() => this.#certifiedService()),
      onLastDrain: (key) => {
        if (this.#watch !== undefined) this.#reportWithFailovers(key);
      },
      sessionDrains: this.#sessionDrains,
      longConnections: this.#longConnections,
      isPolicyFixed: (key) =>
        this.#options.config.services.get(this.#settingsKeyOf(key))?.policy !== undefined,
      isConfigured: (key) => this.#configured.has(key),
      onSubscribe: (namespace, service) => this.#watch?.subscribe(namespace, service),
      onForget: (namespace, service) => this.#watch?.unsubscribe(namespace, service),
      onIdle: (key, endpoint) => {
        if (!this.security?.foreign.inFlightOf(key, endpoint))
          this.#watch?.becameIdle(key, endpoint);
        retirePool(poolKey(key, endpoint.id, endpoint.registrationId));
      },
      // A successor starts with the saved rules, and must not undo a change that `apply --wait` has confirmed.
      onChange: (what) => (what === "rules" ? this.#saver.saveSoon() : this.#saver.saveLater()),
    });
  }

  /** Loads the state that an earlier run saved. */
  restore(): void {
    const { lastKnownGood, clock, log } = this.#deps;
    const saved = lastKnownGood.load();
    if (saved === undefined) return;
    const ageMs = clock.wallMs() - saved.savedAtWallMs;
    this.table.restore(saved.services, clock.nowMs() - ageMs);
    this.#seen.merge(saved.positions);
    const fields = { services: saved.services.length, ageSeconds: Math.round(ageMs / 1_000) };
    log.info(fields, "serving the endpoints saved by an earlier run until a control plane answers");
  }
}

function undeclaredNames(
  table: ServiceTable,
  { config: { namespace, timeouts }, isInPod = false, podNames }: DataPlaneOptions,
  { clock, log, identity, nameResolver: resolver }: DataPlaneDependencies,
): MeshHostDetector | undefined {
  const waitMs = { toGuess: SERVICE_WAIT_MS, toFail: timeouts.request };
  const services = { ...createServiceLookups(table), waitMs };
  const isStrict = (): boolean => identity?.trust().mode === "strict";
  const place = { namespace, isInPod, podNames, isStrict };
  return resolver && new MeshHostDetector({ ...services, ...place, clock, log, resolver });
}
