import type { DrainReport } from "../../api/control-plane-api.ts";
import { drainForRestart } from "../../client/drain-for-restart.ts";
import type { DrainDependencies } from "../../client/drain-instance.ts";
import type { LocalInstance } from "../../client/local-instance.ts";
import type { RegistrationView } from "../../client/local-registration.ts";
import type { DataPlane } from "../../proxy/data-plane.ts";
import type { Port } from "../../shared/core/instance.ts";
import { MeshError } from "../../shared/core/mesh-error.ts";
import { abortable } from "../../shared/timing/abortable.ts";
import { pause } from "../../shared/timing/pause.ts";
import type { ServiceTraffic } from "../../telemetry/core/traffic-report.ts";
import { Registration } from "./registration.ts";
import type { ServedInstance } from "./served-instance.ts";
import type { PortRequestCounters } from "./served-ports.ts";
import { type SharedInstance, WAITING_SYNC_MS } from "./workers/shared-instance.ts";

/** How long `close` waits by default for agents to stop sending requests to the instance. */
const DRAIN_BUDGET_MS = 10_000;

/** Longer than the control plane's 5 s watchdog, but shorter than a deployment's startup timeout. */
const REGISTER_TIMEOUT_MS = 10_000;

/** How long a leaving worker waits for callers to close idle connections. Node announces a keep-alive timeout of 5 s. */
const RETIRE_MS = 6_000;

/** Terminal registration statuses. */
const FINAL: ReadonlySet<RegistrationView["status"]> = new Set([
  "refused",
  "superseded",
  "evicted",
]);

/** The instances that this program registered. */
export class OwnRegistrations {
  readonly #plane: DataPlane;
  readonly #deps: DrainDependencies;
  readonly #listWaitMs: number;
  readonly #open = new Map<string, Registration>();
  /** The registered instances that have inbound ports, by key. */
  readonly #served = new Map<string, ServedInstance>();
  /** Registrations that are waiting for the control plane's first response, by key. */
  readonly #waiting = new Map<string, { hear(view: RegistrationView): void; cancel(): void }>();

  #isClosed = false;

  /** @param listWaitMs how long a drain without a given timeout may wait for clients with cached lists */
  constructor(plane: DataPlane, deps: DrainDependencies, listWaitMs: number) {
    this.#listWaitMs = listWaitMs;
    this.#plane = plane;
    this.#deps = deps;
  }

  /** @throws MeshError ALREADY_REGISTERED, SUPERSEDED, TIMEOUT, or the reason of the server's refusal. */
  async add(
    local: LocalInstance,
    signal: AbortSignal | undefined,
    share: () => SharedInstance | undefined,
    serve?: (sharedPorts: readonly Port[] | undefined) => Promise<ServedInstance | undefined>,
  ): Promise<Registration> {
    signal?.throwIfAborted();
    const { key } = local;
    if (this.#open.has(key)) throw alreadyRegistered(key);
    const shared = share();
    const registration: Registration = new Registration(local, shared ?? this.#plane, (givenMs) =>
      this.#remove(registration, shared, givenMs),
    );
    this.#open.set(key, registration);
    try {
      if (shared !== undefined) await this.#waitForTurn(key, shared, signal);
      const served = serve && (await serve(shared?.inboundPorts));
      if (served !== undefined) {
        this.#served.set(key, served);
        registration.local = served.local;
      }
      if (this.#isClosed) throw closedEarly(key);
      if (shared !== undefined) registration.local = shared.continuing(registration.local);
      await abortable(this.#registered(registration), signal);
      shared?.registered(registration, served?.local.instance.ports);
      return registration;
    } catch (error) {
      await this.#forget(key);
      shared?.close();
      throw error;
    } finally {
      this.#stopWaiting(key);
    }
  }

  instances(): LocalInstance[] {
    return Array.from(this.#open.values(), ({ local }) => local);
  }

  /** Returns the traffic served since the last call. @param ports the counters for instances without inbound ports */
  takeServed(ports: PortRequestCounters): ServiceTraffic[] {
    const direct = this.instances().filter(({ key }) => !this.#served.has(key));
    return [
      ...ports.take(direct),
      ...[...this.#served.values()].flatMap((one) => one.ports.takeServed()),
    ];
  }

  /** Called by the data plane whenever a registration's status changes. */
  changed(view: RegistrationView): void {
    this.#open.get(view.key)?.changed(view);
    this.#waiting.get(view.key)?.hear(view);
  }

  /** Drains and deregisters all instances concurrently. @param budgetMs limit for the drains. */
  async close(budgetMs: number | undefined): Promise<void> {
    this.#isClosed = true;
    await Promise.all([...this.#open.values()].map((registration) => registration.close(budgetMs)));
  }

  /** The wait ends, because each earlier worker registers or times out. */
  async #waitForTurn(
    key: string,
    shared: SharedInstance,
    signal: AbortSignal | undefined,
  ): Promise<void> {
    const { clock } = this.#deps;
    const deadlineMs = clock.nowMs() + REGISTER_TIMEOUT_MS;
    while (!shared.mayRegister) {
      await pause(clock, WAITING_SYNC_MS, signal);
      if (this.#isClosed) throw closedEarly(key);
      const { isConnected, problem } = this.#plane.connection;
      if (!isConnected && clock.nowMs() >= deadlineMs) throw registerTimeout(key, problem);
    }
  }

  #registered(registration: Registration): Promise<void> {
    const { key } = registration.local;
    const { promise, resolve, reject } = Promise.withResolvers<void>();
    const cancel = this.#deps.clock.after(REGISTER_TIMEOUT_MS, () => {
      reject(registerTimeout(key, this.#plane.connection.problem));
    });
    this.#waiting.set(key, {
      cancel,
      hear(view) {
        if (view.status === "registered") resolve();
        else if (FINAL.has(view.status)) reject(refusal(view));
      },
    });
    this.#plane.add(registration.local, (located) => {
      registration.local = located;
      this.#served.get(key)?.ports.setProgramHost(located);
    });
    return promise;
  }

  /** Of the workers that share an instance, only the last one drains it. */
  async #remove(
    { local }: Registration,
    shared: SharedInstance | undefined,
    givenMs: number | undefined,
  ): Promise<DrainReport | undefined> {
    const { clock } = this.#deps;
    const budgetMs = givenMs ?? DRAIN_BUDGET_MS;
    const deadlineMs = clock.nowMs() + budgetMs;
    const deps = { ...this.#deps, listsUntilMs: clock.nowMs() + (givenMs ?? this.#listWaitMs) };
    const leftMs = (endMs = deadlineMs): number => Math.max(0, Math.round(endMs - clock.nowMs()));
    try {
      const isLast = shared === undefined || (await shared.leave(budgetMs));
      const report = isLast
        ? await drainForRestart(this.#plane, local, deps, leftMs(), local.restartHoldMs ?? 0)
        : undefined;
      // A worker that started during the drain brings the callers back to the port.
      const retireMs =
        isLast && !shared?.hasSuccessor
          ? 0
          : Math.min(RETIRE_MS, leftMs(Math.max(deadlineMs, deps.listsUntilMs)));
      await Promise.all([
        shared?.retireConnections(retireMs),
        this.#forget(local.key, budgetMs, retireMs),
      ]);
      return report;
    } finally {
      shared?.close();
    }
  }

  /** Cancels the registration timeout, which must not outlive the response or the mesh. */
  #stopWaiting(key: string): void {
    this.#waiting.get(key)?.cancel();
    this.#waiting.delete(key);
  }

  /** @param graceMs how long to wait for requests in flight on the instance's inbound ports */
  async #forget(key: string, graceMs = 0, idleGraceMs = 0): Promise<void> {
    const served = this.#served.get(key);
    this.#open.delete(key);
    this.#served.delete(key);
    await this.#plane.remove(key);
    await served?.stop(graceMs, idleGraceMs);
  }
}

function closedEarly(key: string): MeshError {
  return new MeshError("CLOSED", `the mesh was closed before ${key} was registered`);
}

function alreadyRegistered(key: string): MeshError {
  return new MeshError(
    "ALREADY_REGISTERED",
    `this process has already registered ${key}: close that registration first, or use another id`,
  );
}

function registerTimeout(key: string, problem: string): MeshError {
  const why = problem === "" ? "no answer" : problem;
  return new MeshError(
    "TIMEOUT",
    `${key} was not registered within ${REGISTER_TIMEOUT_MS / 1000} s (${why}): check that a control plane is reachable`,
  );
}

const CODES: Readonly<Record<string, MeshError["code"]>> = {
  SUPERSEDED: "SUPERSEDED",
  EVICTED: "SUPERSEDED",
  PERMISSION_DENIED: "PERMISSION_DENIED",
  UNAUTHENTICATED: "UNAUTHENTICATED",
};

function refusal({ reason, detail, key }: RegistrationView): MeshError {
  return new MeshError(CODES[reason] ?? "INVALID_ARGUMENT", `${key} is not registered: ${detail}`);
}
