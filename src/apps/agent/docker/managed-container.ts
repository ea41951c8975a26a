import { isDeepStrictEqual } from "node:util";
import type { InboundInstance } from "../../../proxy/inbound-address.ts";
import type { OpenRequest } from "../../../proxy/request/inbound-path.ts";
import { errorMessage } from "../../../shared/core/mesh-error.ts";
import type { DockerProblem } from "../../../shared/core/status-report.ts";
import type { Log } from "../../../shared/log/log.ts";
import type { Clock } from "../../../shared/timing/clock.ts";
import { SerialQueue } from "../../../shared/timing/serial-queue.ts";
import type { DockerConfig } from "./config.ts";
import { type Container, type ContainerStop, findStop, type SentSignal } from "./core/container.ts";
import {
  memberWarnings,
  missingLabelWarnings,
  spoofingWarnings,
} from "./core/container-warnings.ts";
import { isContainerAddress } from "./core/subnet.ts";
import type { DockerEngine } from "./io/engine.ts";
import { type Membership, readMembership } from "./labels.ts";
import type { SavedRegistrations } from "./saved-registrations.ts";
import type { ServiceProxies, ServiceProxy } from "./service-proxies.ts";

const RETRY_MS = 2_000;

export interface ContainerDependencies {
  readonly clock: Clock;
  readonly log: Log;
  readonly engine: DockerEngine;
  readonly proxies: ServiceProxies;
  readonly registrations: SavedRegistrations;
  readonly isSecured: boolean;
  config(): DockerConfig;
}

interface StopOrder {
  waitForCallers(called: ManagedContainer, drainMs: number): Promise<void>;
  watchDrain(draining: ManagedContainer, cut: () => void): () => void;
}

interface Registration {
  readonly proxy: ServiceProxy;
  readonly startedAtMs: number;
  /** Aborts when the registered process has exited or lost its address, or when its drain is cut short. */
  readonly exited: AbortController;
  local: InboundInstance;
}

/** Keeps one container's registration in line with its state. Each container has its own queue of steps. */
export class ManagedContainer {
  container: Container;
  /** `undefined` if the container has no labels or a wrong label. */
  membership: Membership | undefined;
  problems: readonly DockerProblem[] = [];
  readonly #deps: ContainerDependencies;
  readonly #order: StopOrder;
  readonly #steps = new SerialQueue();
  #signals: readonly SentSignal[] = [];
  #registration: Registration | undefined;
  #paused: Registration | undefined;
  #labelProblem: string | undefined;
  #isLeaving = false;
  #maxDrainMs = Number.POSITIVE_INFINITY;
  /** Identifies the stop for which the agent has sent the application's stop signal. */
  #signalledStopMs: number | undefined;
  #signalling: Promise<void> | undefined;
  #cancelReview: (() => void) | undefined;
  #cancelDeadline: (() => void) | undefined;

  constructor(container: Container, deps: ContainerDependencies, order: StopOrder) {
    this.#order = order;
    this.container = container;
    this.#deps = deps;
  }

  /** Applies a new state, or applies new settings to the known state. Never rejects. */
  update(
    container: Container = this.container,
    signals: readonly SentSignal[] = this.#signals,
  ): Promise<void> {
    const { clock } = this.#deps;
    [this.container, this.#signals] = [container, signals];
    this.#readLabels();
    const known = this.#registration;
    if (
      known &&
      (known.local.programHost !== container.address || known.startedAtMs !== container.startedAtMs)
    )
      known.exited.abort();
    // The deadline has its own timer, because a drain can overrun while the control plane hangs.
    const stop = this.#stop();
    this.#cancelDeadline?.();
    if (stop?.owedSignal !== undefined)
      this.#cancelDeadline = clock.after(Math.max(0, stop.drainUntilMs - clock.wallMs()), () =>
        this.#sendOwedSignal(),
      );
    return this.#steps.run(() => this.#reconcile());
  }

  /** Drains and deregisters the container for good, because the container or the agent is going away. */
  async leave(maxDrainMs: number, container: Container = this.container): Promise<void> {
    this.#maxDrainMs = maxDrainMs;
    this.#isLeaving = true;
    await this.update(container);
    await this.#signalling;
  }

  #readLabels(): void {
    const config = this.#deps.config();
    const { address } = this.container;
    [this.membership, this.#labelProblem] = [undefined, undefined];
    try {
      if (address === "" || isContainerAddress(config.docker, address))
        this.membership = readMembership(this.container, config);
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
    if (!this.#isLeaving && (failure !== undefined || this.#stop() !== undefined))
      this.#cancelReview = this.#deps.clock.after(RETRY_MS, () => void this.update());
  }

  async #applyState(): Promise<void> {
    const { clock, proxies } = this.#deps;
    const known = this.#registration;
    if (known && (known.exited.signal.aborted || known.local.key !== this.wantedInstance()?.key)) {
      const drainMs = (): number =>
        (this.#stop()?.drainUntilMs ?? Number.POSITIVE_INFINITY) - clock.wallMs();
      if (this.awaitsStopSignal) await this.#order.waitForCallers(this, drainMs());
      const unwatch = this.#order.watchDrain(this, () => known.exited.abort());
      await known.proxy
        .withdraw(known.local.key, Math.min(drainMs(), this.#maxDrainMs), known.exited.signal)
        .finally(unwatch);
      this.#registration = undefined;
      this.#deps.registrations.changed();
    }
    this.#sendOwedSignal();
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
      await proxy.setInstance(local);
      registration.local = local;
      if (known === undefined) this.#deps.registrations.changed();
    } catch (error) {
      this.#registration = known;
      throw error;
    }
  }

  /** Returns the instance that should be registered now. */
  wantedInstance(): InboundInstance | undefined {
    const isServing =
      this.container.address !== "" && !this.#isLeaving && this.#stop() === undefined;
    return isServing ? this.membership?.local : undefined;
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
    return this.#stop()?.owedSignal !== undefined && !this.#isLeaving;
  }

  get isStopping(): boolean {
    return this.#stop() !== undefined;
  }

  #stop(): ContainerStop | undefined {
    return findStop(this.container, this.#signals, this.#deps.clock.wallMs());
  }

  /** Sends the signal once for each stop, because many applications exit immediately at a second signal. */
  #sendOwedSignal(): void {
    const stop = this.#stop();
    this.#cancelDeadline?.();
    if (stop?.owedSignal === undefined || stop.drainUntilMs === this.#signalledStopMs) return;
    const { id, name } = this.container;
    this.#signalledStopMs = stop.drainUntilMs;
    this.#signalling = this.#deps.engine.signal(id, stop.owedSignal).catch((error: unknown) => {
      this.#signalledStopMs = undefined;
      this.#deps.log.warn(
        { container: name, why: errorMessage(error) },
        "the agent could not send the container's stop signal",
      );
    });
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
            ...(membership
              ? memberWarnings(container, membership.local?.instance.ports ?? [], {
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
