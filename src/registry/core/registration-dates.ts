import type { RegisterInput, RegisterRefusal } from "./admission.ts";
import { type HybridClock, hlcAt } from "./hlc.ts";
import type { ProcessState } from "./instance-state.ts";
import type { RegistrationClaim } from "./process-order.ts";
import type { InstanceRecord } from "./record.ts";
import type { PeerReachability, RegistryOptions } from "./registry-options.ts";

const UNDATED: RegisterRefusal = {
  kind: "undated",
  message:
    "the lease token is dated after this replica's clock, and it hears no other replica to tell which is right; try again, or at another replica",
};

const DELAYED: RegisterRefusal = {
  kind: "undated",
  message:
    "this replica was paused, so it cannot tell when the registration was sent; try again, or at another replica",
};

/** A burst of new instances also delays a replica, but for less than this time. */
const LONGEST_BURST_MS = 10_000;

/** Assigns registration timestamps, so that all replicas order processes identically, in any order of arrival. */
export class RegistrationTimes {
  readonly #hlc: HybridClock;
  readonly #others: PeerReachability | undefined;
  readonly #recoversUntilMs: number;
  readonly #hearsAll = (): boolean => this.#others?.hearsAll() ?? true;
  readonly #repeatedHlc = new WeakMap<InstanceRecord, number>();

  constructor(hlc: HybridClock, { others, recoversUntilMs }: RegistryOptions) {
    this.#hlc = hlc;
    this.#others = others;
    this.#recoversUntilMs = recoversUntilMs ?? Number.NEGATIVE_INFINITY;
  }

  claimOf(
    { firstRegisteredHlc, unansweredMs }: RegisterInput,
    time: { readonly wallMs: number },
    newest: ProcessState | undefined,
  ): RegistrationClaim {
    const claimed =
      firstRegisteredHlc ??
      (unansweredMs === undefined ? undefined : hlcAt(time.wallMs - unansweredMs));
    // Accept a future timestamp if the newest process's is later still, because it orders the two processes correctly.
    if (claimed !== undefined && claimed > hlcAt(time.wallMs) && claimed < (newest?.firstHlc ?? 0))
      return { firstHlc: claimed, hearsAll: this.#hearsAll };
    // The clock is read only if the client has claimed a registration time.
    const firstHlc = claimed === undefined ? undefined : this.#hlc.accepted(claimed, time.wallMs);
    return { firstHlc, hearsAll: this.#hearsAll };
  }

  /**
   * Rejects a lease token dated in the future if this replica cannot verify its clock against a peer. Accepting it
   * would re-date the process at every replica, although the local clock may be the wrong one.
   *
   * Also rejects a new process just after a pause. Its request may be older than a process that has registered at a
   * peer since, and a client that still waits sends it again. A manual registration has no client that does so.
   * An id that is unused here may be in use at a peer, but is rejected only after a pause that no burst explains.
   */
  refusalOf(
    { firstRegisteredHlc: claimed, instance }: RegisterInput,
    known: ProcessState | undefined,
    time: { readonly wallMs: number },
    newest: ProcessState | undefined,
  ): RegisterRefusal | undefined {
    if (known !== undefined) return undefined;
    if (claimed === undefined) {
      const pauseMs = instance.registrationId === "" ? 0 : (this.#others?.recentPauseMs() ?? 0);
      return pauseMs > (newest === undefined ? LONGEST_BURST_MS : 0) ? DELAYED : undefined;
    }
    if (claimed <= hlcAt(time.wallMs)) return undefined;
    const isDated =
      this.#hlc.isPlausible(claimed, time.wallMs) || (this.#others?.hasClockWitness() ?? true);
    return isDated ? undefined : UNDATED;
  }

  /**
   * Returns the first registration time for a process that is new to this replica. A client could forge an early time
   * to seem the oldest, so its claim counts only within the period in which this replica may have missed registrations.
   * @param given a timestamp that the registry itself assigned
   * @param newest the newest process with the same id, which a wrong clock may have dated in the future
   */
  firstOf(
    given: number | undefined,
    claimed: number | undefined,
    time: { readonly nowMs: number; readonly wallMs: number },
    newest: ProcessState | undefined,
  ): number {
    if (given !== undefined) {
      this.#hlc.accepted(given, time.wallMs);
      return given;
    }
    if (claimed !== undefined && time.nowMs < this.#recoversUntilMs) return claimed;
    if (claimed !== undefined && this.#others !== undefined)
      return Math.max(claimed, hlcAt(time.wallMs - this.#others.mayLackMs()));
    return Math.max(this.#hlc.tick(time.wallMs), (newest?.firstHlc ?? 0) + 1);
  }

  repeated(
    record: InstanceRecord,
    given: number | undefined,
    time: { readonly wallMs: number },
  ): void {
    if (this.#others !== undefined)
      this.#repeatedHlc.set(record, given ?? this.#hlc.tick(time.wallMs));
  }

  /**
   * Returns the minimum revision for a drain or undrain. While a replica is unreachable, this is the time in seconds,
   * so that the later of two conflicting decisions wins, even at replicas of older releases.
   */
  leastRevision(wallMs: number): number {
    return this.#others?.hearsEveryone() === false ? Math.floor(wallMs / 1_000) : 0;
  }

  lastRepeated(record: InstanceRecord): number | undefined {
    return this.#repeatedHlc.get(record);
  }
}
