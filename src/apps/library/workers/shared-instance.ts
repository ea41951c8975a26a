import type { LocalInstance } from "../../../client/local-instance.ts";
import type { DataPlane } from "../../../proxy/data-plane.ts";
import type { Health, Port } from "../../../shared/core/instance.ts";
import { errorMessage } from "../../../shared/core/mesh-error.ts";
import type { Log } from "../../../shared/log/log.ts";
import type { Clock } from "../../../shared/timing/clock.ts";
import { pause } from "../../../shared/timing/pause.ts";
import {
  type GroupWorker,
  nextHolder,
  problemOfGroup,
  type WorkerGroup,
  withWorker,
} from "./worker-group.ts";
import type { GroupStore, KeptConnections, WorkerHost } from "./worker-host.ts";

/** How often a worker reads the group's state: normally, and while it waits for a change. */
const SYNC_MS = 100;
export const WAITING_SYNC_MS = 10;

/** Sign-of-life times are rounded to this interval, so that most reads need no write. */
const BEAT_MS = 1_000;

export interface SharedInstanceParts {
  readonly id: string;
  readonly key: string;
  readonly plane: Pick<DataPlane, "add" | "setHealth" | "handover">;
  readonly host: WorkerHost;
  readonly store: GroupStore;
  readonly clock: Clock;
  readonly log: Log;
}

interface OwnRegistration {
  readonly local: LocalInstance;
  close(): unknown;
}

/**
 * One worker's part in an instance that several workers share. Each new worker registers in turn. The others
 * stand by with a copy of its registration, and one of them continues it when that worker is gone.
 */
export class SharedInstance {
  readonly #parts: SharedInstanceParts;
  readonly #connections: KeptConnections;
  #own: Pick<GroupWorker, "phase" | "problem" | "inboundPorts"> = { phase: "joining" };
  #group: WorkerGroup = { workers: [] };
  #registration: OwnRegistration | undefined;
  /** `claiming`: has just registered, which the group does not know yet. */
  #role: "claiming" | "holding" | "standby" = "standby";
  #appliedProblem: string | undefined;
  #cancelSync: (() => void) | undefined;
  #isStoreBroken = false;
  #isClosed = false;

  constructor(parts: SharedInstanceParts) {
    this.#parts = parts;
    this.#connections = parts.host.watchConnections();
    this.#keepSyncing();
  }

  get mayRegister(): boolean {
    return this.#group.holder === this.#parts.id || this.#isStoreBroken;
  }

  /**
   * Returns the instance as a joining worker registers it. A worker that joins serving workers is no restart, so it
   * reports the instance as older than any operator's drain, and the control plane continues that drain.
   */
  continuing(local: LocalInstance): LocalInstance {
    const isRunning = this.#group.workers.some(({ phase }) => phase === "serving");
    return isRunning ? { ...local, startedAtWallMs: 0 } : local;
  }

  /** The inbound ports that other workers have open. */
  get inboundPorts(): readonly Port[] | undefined {
    return this.#group.workers.findLast((one) => one.inboundPorts !== undefined)?.inboundPorts;
  }

  /** Whether callers will keep using the port after this worker has left. */
  get hasSuccessor(): boolean {
    return this.#group.workers.some(
      ({ id, phase }) => id !== this.#parts.id && phase !== "leaving",
    );
  }

  registered(registration: OwnRegistration, inboundPorts: readonly Port[] | undefined): void {
    this.#registration = registration;
    this.#own = { phase: "serving", inboundPorts };
    this.#role = "claiming";
    this.#sync();
  }

  setHealth(key: string, health: Health, detail: string): void {
    this.#own = { ...this.#own, problem: health === "healthy" ? undefined : detail };
    const applied = this.#appliedProblem;
    this.#sync();
    // A call that changes nothing in the group still overrides a health check's result.
    const isRepeated = applied === this.#appliedProblem && applied === this.#own.problem;
    if (isRepeated || this.#isStoreBroken) this.#parts.plane.setHealth(key, health, detail);
  }

  /** Leaves the registration to the other workers. @returns whether none is left, so that this worker must drain it */
  async leave(budgetMs: number): Promise<boolean> {
    if (this.#own.phase === "joining") return false;
    const { clock, id } = this.#parts;
    const deadlineMs = clock.nowMs() + Math.max(budgetMs, SYNC_MS);
    const leaving = { ...this.#own, phase: "leaving" } as const;
    for (;;) {
      let before = this.#group;
      let isLast = false;
      const group = this.#update((stored) => {
        before = this.#published(stored, this.#worker(this.#own));
        isLast = !before.workers.some((one) => one.id !== id && one.phase === "serving");
        // A new worker is registering, and its result decides whether this worker is the last.
        if (isLast && (before.holder ?? id) !== id) return before;
        const own = this.#worker(leaving);
        const after = this.#published(stored, own);
        return isLast ? { workers: after.workers } : { ...after, holder: nextHolder(after, own) };
      });
      const hasLeft = group?.workers.some((one) => one.id === id && one.phase === "leaving");
      if (hasLeft || this.#isStoreBroken || clock.nowMs() >= deadlineMs) {
        const mustDrain = hasLeft ? isLast : !this.hasSuccessor;
        this.#own = leaving;
        this.#takeRole(mustDrain, before);
        return mustDrain;
      }
      await pause(clock, WAITING_SYNC_MS);
    }
  }

  /** Moves callers to the other workers. Closing an idle connection instead would lose a request that is on its way. */
  async retireConnections(budgetMs: number): Promise<void> {
    const { clock } = this.#parts;
    const deadlineMs = clock.nowMs() + budgetMs;
    this.#connections.retire();
    while (this.#connections.count > 0 && clock.nowMs() < deadlineMs)
      await pause(clock, WAITING_SYNC_MS);
  }

  /** If the store is busy, the other workers drop this worker's entry later. */
  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#cancelSync?.();
    this.#connections.stop();
    this.#update((group) => ({
      ...group,
      workers: group.workers.filter(({ id }) => id !== this.#parts.id),
    }));
  }

  #keepSyncing(): void {
    const { clock, host } = this.#parts;
    const delayMs = this.#own.phase === "joining" ? WAITING_SYNC_MS : SYNC_MS;
    this.#cancelSync = clock.after(delayMs, () => this.#keepSyncing());
    this.#sync();
    if (!host.isConnected()) this.#registration?.close();
  }

  #sync(): void {
    if (this.#isClosed) return;
    const { id, key, plane } = this.#parts;
    const group = this.#update((stored) => {
      const own = this.#worker(this.#own);
      const next = this.#published(stored, own);
      return { ...next, holder: nextHolder(next, own) };
    });
    if (this.#own.phase !== "serving") return;
    if (this.#isStoreBroken && this.#role === "standby") this.#succeedExitedHolder();
    if (group === undefined) return;
    const problem = problemOfGroup(group);
    if (problem !== this.#appliedProblem) {
      this.#appliedProblem = problem;
      plane.setHealth(key, problem === undefined ? "healthy" : "unhealthy", problem ?? "");
    }
    // The application's listener for the health change may have closed the registration.
    if (this.#own.phase === "serving") this.#takeRole(this.#group.holder === id, this.#group);
  }

  /** Without the store, each worker derives the same successor from the last state and the running processes. */
  #succeedExitedHolder(): void {
    const own = this.#worker(this.#own);
    const workers = this.#group.workers.map((one) => ({ ...one, seenAtMs: own.seenAtMs }));
    const group = withWorker({ ...this.#group, workers }, own, this.#parts.host.isRunning);
    this.#group = { ...group, holder: group.holder ?? nextHolder(group, own) };
    if (this.#group.holder === own.id) this.#takeRole(true, this.#group);
  }

  #worker(own: Pick<GroupWorker, "phase">): GroupWorker {
    const { id, host } = this.#parts;
    return {
      id,
      pid: host.pid,
      seenAtMs: Math.floor(host.machineMs() / BEAT_MS) * BEAT_MS,
      ...own,
    };
  }

  /** Adds what this worker knows to the group's state. */
  #published(stored: WorkerGroup, own: GroupWorker): WorkerGroup {
    const { id, key, host, plane } = this.#parts;
    const group = withWorker(stored, own, host.isRunning);
    const isHolder = this.#role === "claiming" || (this.#role === "holding" && group.holder === id);
    return isHolder ? { ...group, holder: id, registration: plane.handover?.describe(key) } : group;
  }

  #takeRole(isHolder: boolean, { registration }: WorkerGroup): void {
    const { key, plane } = this.#parts;
    const wasStandby = this.#role === "standby";
    this.#role = isHolder ? "holding" : "standby";
    if (!isHolder) plane.handover?.standBy(key, registration);
    else if (wasStandby && registration !== undefined) plane.handover?.resume(key, registration);
    else if (wasStandby && this.#own.phase === "serving" && this.#registration !== undefined) {
      // The other workers deregistered the instance while this one was hanging.
      this.#appliedProblem = undefined;
      plane.add(this.#registration.local);
    }
  }

  #update(change: (group: WorkerGroup) => WorkerGroup): WorkerGroup | undefined {
    const { store, log, key } = this.#parts;
    try {
      const group = store.update(change);
      this.#group = group ?? this.#group;
      this.#isStoreBroken = false;
      return group;
    } catch (error) {
      if (!this.#isStoreBroken)
        log.warn(
          { instance: key, problem: errorMessage(error) },
          "the workers cannot update their shared state, so stopping one of them may interrupt the instance",
        );
      this.#isStoreBroken = true;
      return undefined;
    }
  }
}
