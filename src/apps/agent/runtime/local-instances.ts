import { isDeepStrictEqual } from "node:util";
import { DEFAULT_DRAIN_DEADLINE_MS, MAX_LIST_WAIT_MS } from "../../../client/default-drain.ts";
import { drainForRestart } from "../../../client/drain-for-restart.ts";
import {
  type DrainDependencies,
  isDrainOver,
  listWaitMsOf,
} from "../../../client/drain-instance.ts";
import type { LocalInstance } from "../../../client/local-instance.ts";
import type { RegistrationView } from "../../../client/local-registration.ts";
import { announced } from "../../../proxy/announced-ports.ts";
import type { DataPlane } from "../../../proxy/data-plane.ts";
import type { InboundInstance } from "../../../proxy/inbound-address.ts";
import type { InboundListenerSpec } from "../../../proxy/inbound-listener-spec.ts";
import { type InboundPort, InboundPorts } from "../../../proxy/inbound-ports.ts";
import type { InboundPathOptions } from "../../../proxy/request/inbound-path.ts";
import type { OpenRequest } from "../../../proxy/request/inbound-request.ts";
import { withAgentLabels } from "../../../shared/core/agent-labels.ts";
import { BoundedMap } from "../../../shared/core/bounded-map.ts";
import type { Port } from "../../../shared/core/instance.ts";
import { speaksMeshTls, withMeshTlsMark } from "../../../shared/core/mesh-tls.ts";
import { type ServiceKey, serviceKey } from "../../../shared/core/names.ts";
import {
  emptyOutcomeCounts,
  type OutcomeCounts,
  REQUEST_OUTCOMES,
} from "../../../shared/core/request-outcome.ts";
import { PAUSE_LABEL, restartAnnouncement } from "../../../shared/core/restart-hold.ts";
import type { ProtocolMismatch, SetupWarning } from "../../../shared/core/status-report.ts";
import type { BindOptions, OpenListener } from "../../../shared/listener/listener.ts";
import type { Log } from "../../../shared/log/log.ts";
import { pause } from "../../../shared/timing/pause.ts";
import type { ServiceTraffic } from "../../../telemetry/core/traffic-report.ts";
import { whyNotServing } from "../admin/readiness.ts";
import type { ConfigChange } from "./change.ts";
import { diffInstances } from "./instance-changes.ts";
import {
  type CheckedInstance,
  InstanceSetupChecker,
  type SetupCheckDependencies,
} from "./instance-review.ts";
import { ListenerSet } from "./listener-set.ts";
import type { ProxyConfig } from "./settings.ts";

/**
 * The maximum time that a removed instance keeps its traffic while the instances that the same reload added are
 * starting.
 */
const HANDOVER = { maxMs: 5_000, checkMs: 50 };

/** Time for callers to learn that an instance has moved, after its new registration was accepted. */
const MOVED_AFTER_MS = 1_000;

/** Time to send an exited application's last responses. It is short, because another application may get its address. */
const EXITED_GRACE_MS = 250;

/** The number of withdrawn instances whose ports are remembered. */
const MAX_WITHDRAWN = 256;

export interface InstanceDependencies extends DrainDependencies, SetupCheckDependencies {
  readonly log: Log;
  /** How long a drain may wait for clients with cached lists, unless `drainDeadline` is set. */
  readonly listWaitMs?: number;
  /** Resolves an inbound address that the settings leave automatic. */
  placeInstance(local: InboundInstance): Promise<InboundInstance>;
  openInbound(spec: InboundListenerSpec, bind: BindOptions): Promise<OpenListener>;
}

interface ServedInstance {
  configured: InboundInstance;
  /** The instance after its inbound address was resolved. */
  placed: InboundInstance;
  readonly ports: InboundPorts;
  readonly listeners: ListenerSet;
  readonly review: InstanceSetupChecker;
  hasExited?: boolean;
  pauseId?: string | undefined;
}

export class LocalInstances {
  readonly #plane: DataPlane;
  readonly #config: () => ProxyConfig;
  readonly #pathOptions: Omit<InboundPathOptions, "connectTimeoutMs">;
  readonly #deps: InstanceDependencies;
  readonly #current = new Map<string, ServedInstance>();
  /** All instances that may have connections, including removed and moved instances. */
  readonly #served = new Set<ServedInstance>();
  /** The request counts of removed instances, kept so that no counter decreases. */
  readonly #formerTotals = new Map<ServiceKey, OutcomeCounts>();
  /** The inbound ports of withdrawn instances by key, oldest first. */
  readonly #withdrawnPorts = new BoundedMap<string, readonly Port[]>(MAX_WITHDRAWN);
  readonly #removals = new Set<Promise<void>>();
  readonly #timers = new Set<() => void>();
  #left: Promise<void> | undefined;
  #deregistered: Promise<void> | undefined;

  constructor(
    plane: DataPlane,
    config: () => ProxyConfig,
    pathOptions: Omit<InboundPathOptions, "connectTimeoutMs">,
    deps: InstanceDependencies,
  ) {
    this.#plane = plane;
    this.#config = config;
    this.#pathOptions = pathOptions;
    this.#deps = deps;
  }

  get addresses(): string[] {
    return [...this.#current.values()].flatMap(({ listeners }) => [
      ...listeners.addresses.values(),
    ]);
  }

  /** The services that have an inbound listener. */
  services(): ServiceKey[] {
    const listeners = [...this.#current.values()].flatMap(({ ports }) => ports.listeners);
    return [...new Set(listeners.map(({ service }) => service))].sort();
  }

  /** The inbound request counts since startup. A service may have several entries. */
  totals(): (readonly [ServiceKey, OutcomeCounts])[] {
    return [...this.#formerTotals, ...[...this.#served].flatMap(totalsOf)];
  }

  /** Returns the inbound traffic statistics since the previous call of this method. */
  takeServed(): ServiceTraffic[] {
    return [...this.#served].flatMap(({ ports }) => ports.takeServed());
  }

  setupWarnings(): SetupWarning[] {
    return [...this.#current.values()].flatMap(({ review }) => review.addressWarning ?? []);
  }

  mismatchOf(key: string): ProtocolMismatch | undefined {
    return this.#current.get(key)?.review.mismatch;
  }

  openRequests(key: string): OpenRequest[] {
    return this.#withKey(key).flatMap(({ ports }) =>
      ports.listeners.flatMap(({ handler }) => handler.openRequests),
    );
  }

  /** Sets or removes the `PAUSE_LABEL` of a registered instance, which may be draining. */
  setPause(key: string, id: string | undefined): void {
    const served = this.#withKey(key).at(-1);
    if (served === undefined || !this.#plane.instances().some((view) => view.key === key)) return;
    served.pauseId = id;
    this.#relabel(served);
  }

  /** Tells callers whether they should use a drained instance as a last resort, instead of holding their requests. */
  setLastResort({ key, restartHoldMs }: InboundInstance, isLastResort: boolean): void {
    const holdMs = restartHoldMs ?? this.#config().restartHold ?? 0;
    if (holdMs > 0) this.#plane.announceRestart(key, restartAnnouncement(holdMs, isLastResort));
  }

  /** @returns a function that updates the registrations; call it at the commit, after the data plane has started */
  async prepare(wanted: readonly InboundInstance[], change: ConfigChange): Promise<() => void> {
    const running = Array.from(this.#current.values(), ({ configured }) => configured);
    const { started, updated, removed } = diffInstances(running, wanted);
    const leaving = new Set([...started, ...removed].map(({ key }) => key));
    for (const one of this.#served) {
      const { key } = one.configured;
      if (leaving.has(key) || this.#current.get(key) !== one) one.listeners.offer(change);
    }
    const added: ServedInstance[] = [];
    for (const local of started) added.push(await this.#prepareInstance(local, change));
    for (const local of updated) this.#prepareGainedPorts(local, change);
    change.onCommit(() => {
      for (const key of leaving) this.#current.get(key)?.review.stop();
      for (const { key } of removed) this.#current.delete(key);
      for (const one of added) {
        this.#current.set(one.configured.key, one);
        this.#served.add(one);
      }
    });
    change.onRetire(() => this.drained());
    return () => {
      const { connect } = this.#config().timeouts;
      for (const { ports } of this.#served)
        for (const { handler } of ports.listeners) handler.setConnectTimeout(connect);
      for (const served of added) {
        const { ports, listeners, configured } = served;
        this.#plane.security?.directAccess.forget(configured.key);
        const registered = ports.instanceToRegister([...listeners.addresses.values()]);
        const instance = announced(served.placed, registered.instance);
        this.#plane.add({ ...registered, instance }, (located) => this.#located(served, located));
      }
      for (const local of updated) this.#update(local);
      for (const local of removed) {
        const removal: Promise<void> = this.#remove(local, started).finally(() =>
          this.#removals.delete(removal),
        );
        this.#removals.add(removal);
      }
    };
  }

  /**
   * Drains and deregisters one instance, without delaying configuration changes. Later changes must not list the
   * instance until the returned promise has resolved.
   * @param limitMs the time that the application's supervisor leaves for the drain
   * @param exited aborts when the application has exited, which ends the drain
   * @param linger runs between the drain and the deregistration, and must end when `exited` aborts
   */
  async withdraw(
    key: string,
    limitMs: number,
    exited: AbortSignal,
    linger?: () => Promise<void>,
  ): Promise<void> {
    const served = this.#current.get(key);
    if (served === undefined) return;
    this.#current.delete(key);
    served.review.stop();
    this.#rememberPorts(served);
    // The agent's own shutdown never allows more than the default, so its own grace period does not apply to a longer limit.
    const listWaitMs = limitMs > DEFAULT_DRAIN_DEADLINE_MS ? MAX_LIST_WAIT_MS : undefined;
    const drain = exited.aborted
      ? undefined
      : this.#drain(served.configured, limitMs, this.#config().restartHold ?? 0, listWaitMs);
    await Promise.race([
      drain,
      new Promise((resolve) => exited.addEventListener("abort", resolve)),
    ]);
    if (!exited.aborted) await linger?.();
    for (const one of this.#withKey(key)) {
      one.hasExited = exited.aborted;
      void this.#close(one);
    }
    // An interrupted drain ends with the deregistration. It is awaited, so that it cannot affect a restarted instance.
    await Promise.all([this.#plane.remove(key), drain]);
  }

  /** Resolves when the instances that reloads have removed are drained and deregistered. */
  async drained(): Promise<void> {
    await Promise.all(this.#removals);
  }

  /** Lets other listeners inherit the inbound ports, because the whole proxy is being removed. */
  offer(change: ConfigChange): void {
    for (const { listeners } of this.#served) listeners.offer(change);
  }

  /** After an instance has registered a new address, closes its old listeners once callers have had time to switch. */
  registrationChanged({ key, status, health }: RegistrationView): void {
    const current = this.#current.get(key);
    if (status === "registered" && health === "healthy") current?.review.start();
    const former = this.#withKey(key).filter((one) => one !== current);
    if (status !== "registered" || current === undefined || former.length === 0) return;
    const cancel = this.#deps.clock.after(MOVED_AFTER_MS, () => {
      this.#timers.delete(cancel);
      for (const one of former) void this.#close(one);
    });
    this.#timers.add(cancel);
  }

  /** Drains all instances, and keeps them registered as a last resort. */
  async drain(limitMs: number, holdMs = 0): Promise<void> {
    await Promise.all(
      Array.from(this.#current.values(), (one) => this.#drain(one.configured, limitMs, holdMs)),
    );
  }

  /** Callers without an agent learn of a drain only from their connections. */
  drainPlainCallers(): void {
    for (const { listeners } of this.#served) listeners.drainPlainCallers();
  }

  /** Drains and deregisters all instances. A later call has an effect only with a limit of 0, which ends the drain. */
  leave(limitMs: number, holdMs: number): Promise<void> {
    const deregister = (): Promise<void> => (this.#deregistered ??= this.#plane.deregister());
    if (this.#left !== undefined && limitMs === 0) void deregister();
    const leave = async (): Promise<void> => {
      for (const { review } of this.#served) review.stop();
      await Promise.all([this.drain(limitMs, holdMs), ...this.#removals]);
      await deregister();
    };
    this.#left ??= leave();
    return this.#left;
  }

  /** Closes all inbound listeners, and resolves when their connections have ended. */
  async close(): Promise<void> {
    for (const cancel of this.#timers) cancel();
    await Promise.all(Array.from(this.#served, (one) => this.#close(one)));
  }

  async #prepareInstance(
    configured: InboundInstance,
    change: ConfigChange,
  ): Promise<ServedInstance> {
    const placed = await this.#deps.placeInstance(configured);
    const options = { ...this.#pathOptions, connectTimeoutMs: this.#config().timeouts.connect };
    const former = this.#withdrawnPorts.get(configured.key);
    const ports = new InboundPorts(placed, options, this.#plane.security, former);
    change.onRollback(() => ports.release());
    const listeners: ListenerSet = new ListenerSet(() =>
      served.hasExited ? EXITED_GRACE_MS : this.#config().closeTimeout,
    );
    this.#prepareListeners(listeners, ports.listeners, change);
    const reviewed: CheckedInstance = {
      get placed() {
        return served.placed;
      },
      enforcesRules: () => this.#plane.security?.gateOf(serviceOf(placed)).enforcesRules === true,
      hasServed: (index) =>
        (ports.listeners[index]?.handler.counter.requests.totals.success ?? 0) > 0,
    };
    const served: ServedInstance = {
      configured,
      placed,
      ports,
      listeners,
      review: new InstanceSetupChecker(reviewed, this.#deps),
    };
    return served;
  }

  #prepareGainedPorts({ key, instance: { ports } }: InboundInstance, change: ConfigChange): void {
    const served = this.#current.get(key);
    if (served === undefined || served.placed.instance.ports.length === ports.length) return;
    const placed = { ...served.placed, instance: { ...served.placed.instance, ports } };
    const all = served.ports.listenersFor(placed);
    this.#prepareListeners(served.listeners, all, change);
    change.onCommit(() => {
      served.placed = placed;
      served.ports.extend(placed, all);
    });
  }

  #prepareListeners(set: ListenerSet, ports: readonly InboundPort[], change: ConfigChange): void {
    const specs = ports.map((spec, index) => ({
      key: String(index),
      address: spec.listen,
      mayMove: spec.mayMove ?? false,
      inboundOf: spec.service,
      open: (listen: string, bind: BindOptions) =>
        this.#deps.openInbound({ ...spec, listen }, bind),
    }));
    set.prepare(specs, change);
  }

  #rememberPorts({ ports, listeners }: ServedInstance): void {
    const { key, instance } = ports.instanceToRegister([...listeners.addresses.values()]);
    this.#withdrawnPorts.set(key, instance.ports);
  }

  #update(local: InboundInstance): void {
    const served = this.#current.get(local.key);
    if (served === undefined) return;
    const { probe: formerProbe, ...former } = served.configured;
    const { probe, ...rest } = local;
    served.configured = local;
    if (probe !== undefined && !isDeepStrictEqual(probe, formerProbe))
      this.#plane.changeProbe(local.key, probe);
    if (!isDeepStrictEqual(rest, former)) this.#relabel(served);
  }

  /** Records the address at which the health check reached the application: the configured address or loopback. */
  #located(served: ServedInstance, located: LocalInstance): void {
    const { ports, review } = served;
    const former = review.labels;
    ports.setProgramHost(located);
    review.located = located;
    if (!isDeepStrictEqual(review.labels, former)) this.#relabel(served);
  }

  #relabel({
    configured: { key, instance, defaults },
    placed,
    ports,
    listeners,
    review,
    pauseId,
  }: ServedInstance): void {
    const marked = speaksMeshTls(placed.instance)
      ? withMeshTlsMark(instance.metadata)
      : instance.metadata;
    const metadata = withAgentLabels(marked, {
      ...review.labels,
      [PAUSE_LABEL]: pauseId,
    });
    const bound = ports.instanceToRegister([...listeners.addresses.values()]).instance.ports;
    const next = announced(placed, { ...instance, metadata, ports: bound });
    this.#plane.relabel(key, {
      defaults,
      instance: next,
      ports: placed.gainsPorts ? next.ports : undefined,
    });
  }

  /**
   * Drains and removes an instance. First waits a limited time for a replacement to serve, because a drain without a
   * replacement ends immediately.
   */
  async #remove(local: InboundInstance, started: readonly InboundInstance[]): Promise<void> {
    const { clock } = this.#deps;
    const { drainDeadline = DEFAULT_DRAIN_DEADLINE_MS } = this.#config();
    const successors = started.filter((one) => serviceOf(one) === serviceOf(local));
    const isServing = ({ key }: InboundInstance): boolean =>
      this.#plane
        .instances()
        .some((view) => view.key === key && whyNotServing([view]).length === 0);
    const endMs = clock.nowMs() + Math.min(HANDOVER.maxMs, drainDeadline);
    const lacksSuccessor = (): boolean => successors.length > 0 && !successors.some(isServing);
    while (lacksSuccessor() && this.#left === undefined && clock.nowMs() < endMs)
      await pause(clock, HANDOVER.checkMs);
    await this.#drain(local, Infinity, 0);
    await this.#plane.remove(local.key);
    for (const one of this.#withKey(local.key)) void this.#close(one);
  }

  async #drain(
    local: InboundInstance,
    limitMs: number,
    defaultHoldMs: number,
    listWaitMs = this.#deps.listWaitMs ?? MAX_LIST_WAIT_MS,
  ): Promise<void> {
    const { log, clock } = this.#deps;
    const holdMs = local.restartHoldMs ?? defaultHoldMs;
    const { drainDeadline } = this.#config();
    const listsUntilMs = clock.nowMs() + Math.min(limitMs, drainDeadline ?? listWaitMs);
    const onExtended = (remainingMs: number): void =>
      log.info({ instance: local.key, remainingMs }, "waiting for clients with cached lists");
    const report = await drainForRestart(
      this.#plane,
      local,
      { ...this.#deps, listsUntilMs, onExtended },
      Math.min(limitMs, drainDeadline ?? DEFAULT_DRAIN_DEADLINE_MS),
      holdMs,
    );
    if (report === undefined && !this.#plane.connection.isConnected)
      log.warn(
        { instance: local.key },
        "the instance leaves without a drain, because no control plane is reachable: callers may still send requests",
      );
    if (report === undefined) return;
    const fields = { instance: local.key, waitedMs: Math.round(report.waitedMs) };
    const pending = report.pending.map(({ agentId, detail }) => `${agentId}: ${detail}`);
    if (report.outcome === "safe")
      log.info(fields, "the instance is drained: no agent sends requests to it any more");
    else if (holdMs > 0 && isDrainOver(report))
      log.info(
        { ...fields, holdMs },
        "the last instance of the service is idle, and leaves for a restart",
      );
    else if (listWaitMsOf(report) > 0)
      log.warn(
        { ...fields, pending },
        `the grace period was too short: clients with cached lists may call the instance for another ${Math.ceil(listWaitMsOf(report) / 1_000)} s. Raise drainDeadline and the supervisor's stop timeout, or list those clients in the server's passiveReaders`,
      );
    else
      log.warn(
        { ...fields, pending },
        "the instance leaves before its drain is complete: pending agents may still send requests",
      );
  }

  async #close(served: ServedInstance): Promise<void> {
    await served.listeners.close();
    if (!this.#served.delete(served)) return;
    served.ports.release();
    for (const [service, counts] of totalsOf(served)) {
      const totals = this.#formerTotals.getOrInsertComputed(service, emptyOutcomeCounts);
      for (const outcome of REQUEST_OUTCOMES) totals[outcome] += counts[outcome];
    }
  }

  #withKey(key: string): ServedInstance[] {
    return [...this.#served].filter(({ configured }) => configured.key === key);
  }
}

function serviceOf({ instance }: InboundInstance): ServiceKey {
  return serviceKey(instance.namespace, instance.service);
}

function totalsOf({ ports }: ServedInstance): (readonly [ServiceKey, OutcomeCounts])[] {
  return ports.listeners.map(({ service, handler }) => [service, handler.counter.requests.totals]);
}
