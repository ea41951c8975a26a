import { DEFAULT_DRAIN_DEADLINE_MS } from "../../../client/default-drain.ts";
import type { Port } from "../../../shared/core/instance.ts";
import type { ServiceKey } from "../../../shared/core/names.ts";
import type { DockerProblem } from "../../../shared/core/status-report.ts";
import { waitForEvent } from "../../../shared/timing/wait-for-event.ts";
import { ComposeDeploys } from "./compose-deploys.ts";
import { AddressHistory } from "./core/address-history.ts";
import { type Container, isManaged, type SentSignal } from "./core/container.ts";
import type { ContainerExit } from "./core/container-exit.ts";
import { isolationWarnings } from "./core/project-warnings.ts";
import type { KnownContainer } from "./core/projects.ts";
import { groupCallersFirst } from "./core/stop-order.ts";
import { isContainerAddress } from "./core/subnet.ts";
import { completeShutdownStops, isDockerStopping } from "./engine-shutdown.ts";
import { type ContainerDependencies, ManagedContainer } from "./managed-container.ts";

/** How long a call from an unknown address waits, because a container can call before Docker reports its start. */
const UNKNOWN_ADDRESS_MS = 2_000;

/** Limits the sockets that unknown addresses can hold open. */
const MAX_WAITING = 1_000;

/** Pooled connections do not end by themselves, so a longer drain would only prolong a restart of the agent. */
const TCP_SHUTDOWN_DRAIN_MS = 1_000;

/** Limits the deregistrations at a shutdown, because a control plane on the same host is stopping too. */
const SHUTDOWN_LEAVE_MS = 500;

/** The containers that are on the bridge or have Weir labels. */
export class Containers {
  readonly history = new AddressHistory();
  /** Includes the Compose containers outside the mesh, whose names take precedence in their projects. */
  known: readonly KnownContainer[] = [];
  readonly #outsiders = new Map<string, KnownContainer>();
  readonly #observers = new Set<() => void>();
  #isolationProblems: DockerProblem[] | undefined;
  readonly #deps: ContainerDependencies;
  readonly #byId = new Map<string, ManagedContainer>();
  readonly #byAddress = new Map<string, ManagedContainer>();
  /** The calls that wait for their container, each with its source address. */
  readonly #waiting = new Map<() => void, string>();
  readonly #deploys: ComposeDeploys;
  #isLeaving = false;

  constructor(deps: ContainerDependencies) {
    this.#deps = deps;
    this.#deploys = new ComposeDeploys(deps, this.#byId, this.#outsiders);
  }

  /** @param container `undefined` if the container was removed */
  update(id: string, container: Container | undefined, signals: readonly SentSignal[]): void {
    const known = this.#byId.get(id);
    this.#outsiders.delete(id);
    if (known && this.#byAddress.get(known.container.address) === known)
      this.#byAddress.delete(known.container.address);
    if (container === undefined || !isManaged(container)) {
      this.#byId.delete(id);
      void known?.leave(0, { ...known.container, state: "exited", address: "" });
      if (container?.project !== undefined) this.#outsiders.set(id, { container });
      this.#changed();
      return;
    }
    if (known === undefined && this.#isLeaving) return;
    const managed =
      known ?? new ManagedContainer(container, this.#deps, this.#deploys, () => this.#changed());
    this.#byId.set(id, managed);
    void managed.update(container, signals);
    this.#changed();
    if (container.address !== "") this.#byAddress.set(container.address, managed);
    for (const [resume, address] of this.#waiting) if (address === container.address) resume();
  }

  exited(id: string, exit: ContainerExit): void {
    this.#byId.get(id)?.exited(exit);
  }

  /** Calls `listener` after each change of a container. */
  observe(listener: () => void): void {
    this.#observers.add(listener);
  }

  #changed(): void {
    this.known = [...this.#byId.values(), ...this.#outsiders.values()];
    this.#isolationProblems = undefined;
    this.history.update(this.known, this.#deps.clock.wallMs());
    this.#deploys.review();
    for (const listener of this.#observers) listener();
  }

  get all(): ManagedContainer[] {
    return [...this.#byId.values()];
  }

  membersOf(service: ServiceKey): ManagedContainer[] {
    return this.all.filter(({ membership }) => membership?.service === service);
  }

  /**
   * Identifies a caller.
   * @param calledAtMs the wall-clock time at which the call arrived
   * @returns `undefined` if no container had the address at that time
   */
  async callerAt(address: string, calledAtMs: number): Promise<KnownContainer | undefined> {
    const { clock, config } = this.#deps;
    if (
      !this.#byAddress.has(address) &&
      this.#waiting.size < MAX_WAITING &&
      isContainerAddress(config().docker, address)
    ) {
      await waitForEvent(clock, UNKNOWN_ADDRESS_MS, (resume) => {
        this.#waiting.set(resume, address);
        return () => this.#waiting.delete(resume);
      });
    }
    const caller = this.#byAddress.get(address);
    // The caller may have exited during the wait, and Docker reuses addresses immediately. A time in the future only
    // means that the clock was set back.
    const connectedAtMs = caller?.container.connectedAtMs ?? 0;
    const isSuccessor = calledAtMs < connectedAtMs && connectedAtMs <= clock.wallMs();
    return isSuccessor ? undefined : caller;
  }

  /** Returns the ports of each container of a service, including containers that are not running. */
  portsOf(service: ServiceKey): (readonly Port[])[] {
    const found: (readonly Port[])[] = [];
    for (const { membership } of this.#byId.values())
      if (membership?.service === service && membership.local)
        found.push(membership.local.instance.ports);
    return found;
  }

  /** Returns the services that need a proxy. */
  activeServices(): Set<ServiceKey> {
    return new Set(
      [...this.#byId.values()].flatMap(({ container, membership }) =>
        container.state === "exited" ? [] : (membership?.service ?? []),
      ),
    );
  }

  /** Returns the keys of the instances that should be registered. */
  instanceKeys(): Set<string> {
    return new Set(
      [...this.#byId.values()].flatMap((managed) => managed.wantedInstance()?.key ?? []),
    );
  }

  problems(): DockerProblem[] {
    this.#isolationProblems ??= this.known
      .filter(({ container }) => container.state === "running")
      .flatMap((one, _, running) =>
        isolationWarnings(one, running, this.#deps.isSecured).map((description) => ({
          container: one.container.name,
          description,
          isBlocking: false,
        })),
      );
    return [...this.all.flatMap(({ problems }) => problems), ...this.#isolationProblems];
  }

  /** Applies the agent's current settings to all containers. */
  review(): void {
    for (const managed of this.#byId.values()) void managed.update();
  }

  /** Drains and deregisters all containers, which can still make calls. */
  async leave(): Promise<void> {
    this.#isLeaving = true;
    this.#deploys.stop();
    const { all } = this;
    const isShutdown = await isDockerStopping(this.#deps);
    if (isShutdown) await completeShutdownStops(this, this.#deps.clock);
    // An engine that is merely unreachable stops no container.
    if (!isShutdown || all.every((one) => !one.isStopping)) await this.#drainInOrder(all);
    const left = Promise.all(all.map((one) => one.leave(0)));
    await waitForEvent(this.#deps.clock, SHUTDOWN_LEAVE_MS, (done) => void left.then(done));
    for (const { running } of isShutdown ? this.#deps.proxies.all : [])
      running?.application.proxy.plane.expectNoReconnect();
    await Promise.all(all.map((one) => one.signalled()));
  }

  async #drainInOrder(all: readonly ManagedContainer[]): Promise<void> {
    const isTcp = ({ membership }: ManagedContainer): boolean =>
      membership?.local !== undefined &&
      (membership.listedPorts.length === 0 ||
        membership.listedPorts.some(({ protocol }) => protocol === "tcp"));
    // Databases and brokers leave last, because the requests that are being drained still need them.
    await this.#leaveCallersFirst(all.filter((one) => !isTcp(one)));
    await Promise.all(all.filter(isTcp).map((one) => one.leave(TCP_SHUTDOWN_DRAIN_MS)));
  }

  /** A request that is being drained may call other local services, so those services must still be registered. */
  async #leaveCallersFirst(leaving: readonly ManagedContainer[]): Promise<void> {
    const { clock, config, proxies } = this.#deps;
    const byService = Map.groupBy(leaving, ({ membership }) => membership?.service);
    const groups = groupCallersFirst(proxies.callGraph(byService.keys()));
    const { drainDeadline = DEFAULT_DRAIN_DEADLINE_MS } = config();
    const endMs = clock.nowMs() + drainDeadline;
    // Each group has a reserved share of the deadline, which a stream in an earlier group cannot use up.
    const reservedMs = drainDeadline / (2 * groups.length);
    for (const [i, group] of groups.entries()) {
      const leftMs = endMs - clock.nowMs() - (groups.length - 1 - i) * reservedMs;
      const drainMs = Math.round(Math.max(reservedMs, leftMs));
      await Promise.all(
        group.flatMap((service) => byService.get(service) ?? []).map((one) => one.leave(drainMs)),
      );
    }
  }
}
