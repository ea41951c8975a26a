import { isDeepStrictEqual } from "node:util";
import type { InboundInstance } from "../../../proxy/inbound-address.ts";
import type { OpenRequest } from "../../../proxy/request/inbound-request.ts";
import { errorMessage } from "../../../shared/core/mesh-error.ts";
import type { DockerProblem } from "../../../shared/core/status-report.ts";
import type { Log } from "../../../shared/log/log.ts";
import { SerialQueue } from "../../../shared/timing/serial-queue.ts";
import type { DockerConfig } from "./config.ts";
import { ContainerProber, type ContainerProberDependencies } from "./container-prober.ts";
import { type Registration, type StopOrder, withdrawContainer } from "./container-withdrawal.ts";
import type { Container, SentSignal } from "./core/container.ts";
import type { ContainerExit } from "./core/container-exit.ts";
import {
  defaultPortWarnings,
  memberWarnings,
  missingLabelWarnings,
  portWarnings,
  spoofingWarnings,
  withheldPortWarnings,
} from "./core/container-warnings.ts";
import { isContainerAddress } from "./core/subnet.ts";
import { ExitReporter } from "./exit-reporter.ts";
import type { DockerEngine } from "./io/engine.ts";
import { type Membership, readMembership } from "./labels.ts";
import { PortFinder, type PortFinderDependencies } from "./port-finder.ts";
import type { SavedRegistrations } from "./saved-registrations.ts";
import type { ServiceProxies, ServiceProxy } from "./service-proxies.ts";
import { StopSignal } from "./stop-signal.ts";

const RETRY_MS = 2_000;

export interface ContainerDependencies extends ContainerProberDependencies, PortFinderDependencies {
  readonly log: Log;
  readonly engine: DockerEngine;
  readonly proxies: ServiceProxies;
  readonly registrations: SavedRegistrations;
  readonly isSecured: boolean;
  config(): DockerConfig;
}

/** Keeps one container's registration in line with its state. Each container has its own queue of steps. */
export class ManagedContainer {
  container: Container;
  /** `undefined` if the container has no labels or a wrong label. */
  membership: Membership | undefined;
  problems: readonly DockerProblem[] = [];
  maxDrainMs = Number.POSITIVE_INFINITY;
  readonly ports: PortFinder;
  readonly #deps: ContainerDependencies;
  readonly #order: StopOrder<ManagedContainer>;
  readonly #steps = new SerialQueue();
  readonly #signal: StopSignal;
  readonly #prober: ContainerProber;
  readonly #exits: ExitReporter;
  /** The start time of the process that serves before its first Docker health check. */
  #admittedStartMs: number | undefined;
  #registration: Registration | undefined;
  #paused: Registration | undefined;
  #labelProblem: string | undefined;
  #isLeaving = false;
  #cancelReview: (() => void) | undefined;

  /** @param onPortsChanged is called after `membership` has been updated */
  constructor(
    container: Container,
    deps: ContainerDependencies,
    order: StopOrder<ManagedContainer>,
    onPortsChanged: () => void,
  ) {
    this.#order = order;
    this.container = container;
    this.#deps = deps;
    this.ports = new PortFinder(this, deps, () => {
      const updated = this.update();
      onPortsChanged();
      return updated;
    });
    this.#exits = new ExitReporter(deps.log);
    this.#prober = new ContainerProber(this, deps);
    this.#signal = new StopSignal(container, { ...deps, prober: this.#prober.servingPort });
  }

  /** Applies a new state, or applies new settings to the known state. Never rejects. */
  update(container: Container = this.container, signals?: readonly SentSignal[]): Promise<void> {
    this.container = container;
    this.#signal.update(container, signals);
    this.ports.forgetFormerProcess();
    this.#readLabels();
    this.ports.update();
    const known = this.#registration;
    if (
      known &&
      (known.local.programHost !== container.address || known.startedAtMs !== container.startedAtMs)
    )
      known.exited.abort();
    return this.#steps.run(() => this.#reconcile());
  }

  /** Reports an exit after the pending steps, which withdraw the process. */
  exited(exit: ContainerExit): void {
    void this.#steps.run(async () => this.#exits.exited(this.container, exit));
  }

  /** Drains and deregisters the container for good, because the container or the agent is going away. */
  async leave(maxDrainMs: number, container: Container = this.container): Promise<void> {
    this.maxDrainMs = maxDrainMs;
    this.#isLeaving = true;
    await this.update(container);
  }

  /** Resolves when no request to Docker is pending for this container. */
  async signalled(): Promise<void> {
    await this.#signal.sending;
  }

  noteDockerStopping(): void {
    this.#signal.noteDockerStopping();
  }

  /** Whether only Docker's first health check keeps the container from serving. */
  get awaitsHealthCheck(): boolean {
    const { health, startedAtMs } = this.container;
    return (
      health === "starting" &&
      this.#admittedStartMs !== startedAtMs &&
      this.wantedInstance() !== undefined
    );
  }

  /** Lets the probe alone decide until Docker's health check has a result. */
  skipHealthCheck(): void {
    this.#admittedStartMs = this.container.startedAtMs;
    void this.update();
  }

  #readLabels(): void {
    const config = this.#deps.config();
    const { address, health, startedAtMs } = this.container;
    const isAdmitted = health === "starting" && this.#admittedStartMs === startedAtMs;
    [this.membership, this.#labelProblem] = [undefined, undefined];
    try {
      if (address === "" || isContainerAddress(config.docker, address))
        this.membership = readMembership(
          { ...this.container, health: isAdmitted ? "healthy" : health },
          config,
          this.#prober,
          this.ports,
        );
      else
        this.#labelProblem = `its address ${address} is reserved for services; choose one in ${config.docker.containerRange}`;
    } catch (error) {
      this.#labelProblem = errorMessage(error);
    }
  }

  async #reconcile(): Promise<void> {
    const failure = await this.#applyState().then(() => undefined, errorMessage);
    this.#report(this.#labelProblem ?? failure);
    this.#cancelReview?.();
    // A pending stop is reviewed too, because its signal may have failed, or the container may survive it.
    if (!this.#isLeaving && (failure !== undefined || this.#signal.stop !== undefined))
      this.#cancelReview = this.#deps.clock.after(RETRY_MS, () => void this.update());
  }

  async #applyState(): Promise<void> {
    const { proxies } = this.#deps;
    const known = this.#registration;
    if (known && (known.exited.signal.aborted || known.local.key !== this.wantedInstance()?.key)) {
      this.#exits.withdrawing(known, this.#deps.clock.wallMs());
      await withdrawContainer<ManagedContainer>(this, known, {
        ...this.#deps,
        signal: this.#signal,
        order: this.#order,
      });
      this.#registration = undefined;
      this.#deps.registrations.changed();
    }
    this.#signal.send();
    if (this.membership === undefined || this.container.state === "exited" || this.#isLeaving)
      return;
    await this.#register(await proxies.open(this.membership.service));
  }

  async #register(proxy: ServiceProxy): Promise<void> {
    const [local, known] = [this.wantedInstance(), this.#registration];
    if (local === undefined || isDeepStrictEqual(local, known?.local)) return;
    // The container has changed during this step, and the next step withdraws the old registration.
    if (known && (known.exited.signal.aborted || known.local.key !== local.key)) return;
    const registration = known ?? {
      proxy,
      local,
      startedAtMs: this.container.startedAtMs,
      exited: new AbortController(),
    };
    this.#registration = registration;
    try {
      await proxy.setInstance({ ...local, startedAtWallMs: registration.startedAtMs });
      registration.local = local;
      if (known === undefined) this.#deps.registrations.changed();
    } catch (error) {
      this.#registration = known;
      throw error;
    }
  }

  /** Returns the instance that should be registered now. */
  wantedInstance(): InboundInstance | undefined {
    return this.isServing ? this.membership?.local : undefined;
  }

  get isServing(): boolean {
    const { address, isOneOff } = this.container;
    return address !== "" && !isOneOff && !this.#isLeaving && this.#signal.stop === undefined;
  }

  /** Asks callers to delay new requests. @param id identifies the pause; `undefined` ends it */
  setPause(id: string | undefined): void {
    const registration = this.#paused ?? this.#registration;
    registration?.proxy.setPause(registration.local.key, id);
    this.#paused = id === undefined ? undefined : registration;
  }

  get isPaused(): boolean {
    return this.#paused !== undefined;
  }

  openRequests(): OpenRequest[] {
    return this.#registration?.proxy.openRequests(this.#registration.local.key) ?? [];
  }

  get awaitsConfirmation(): boolean {
    return this.#registration?.proxy.awaitsConfirmation(this.#registration.local.key) === true;
  }

  get isRegistered(): boolean {
    return this.#registration !== undefined;
  }

  /** Whether Docker is stopping the container, but the application can keep serving until the agent signals it. */
  get awaitsStopSignal(): boolean {
    return (
      this.#signal.stop?.owedSignal !== undefined &&
      !this.#isLeaving &&
      !this.#order.agentStopping.aborted
    );
  }

  get isStopping(): boolean {
    return this.#signal.stop !== undefined;
  }

  #report(rejection: string | undefined): void {
    const { container, membership } = this;
    const { config, isSecured, log } = this.#deps;
    const warnings =
      container.address === "" && !container.sharesBridgeAddress
        ? []
        : [
            ...missingLabelWarnings(container),
            ...spoofingWarnings(container),
            ...defaultPortWarnings(this.ports),
            ...(this.ports.isWithheld ? withheldPortWarnings(this.ports.open) : []),
            ...portWarnings(
              container,
              membership?.local?.instance.ports ?? [],
              membership?.findsPorts === true,
              this.ports.open,
            ),
            ...(membership
              ? memberWarnings(container, membership.local?.instance.ports ?? [], {
                  listedCount: membership.listedPorts.length,
                  gateway: config().docker.gateway,
                  isSecured,
                })
              : []),
          ];
    // A wrong label is reported after an exit too, because an application that cannot make calls often exits.
    const problems = [...(rejection === undefined ? [] : [rejection]), ...warnings].map(
      (description) => ({
        container: container.name,
        description,
        isBlocking: description === rejection,
      }),
    );
    for (const { description, isBlocking } of problems)
      if (!this.problems.some((known) => known.description === description))
        log.warn(
          { container: container.name },
          `the container ${isBlocking ? "cannot join the mesh" : "is misconfigured"}: ${description}`,
        );
    this.problems = problems;
  }
}
