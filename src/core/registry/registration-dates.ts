import type { RegisterInput, RegisterRefusal } from "./admission.ts";
import { type HybridClock, hlcAt } from "./hlc.ts";
import type { ProcessState } from "./instance-state.ts";
import type { Claim } from "./process-order.ts";
import type { InstanceRecord } from "./record.ts";
import type { OtherReplicas, RegistryOptions } from "./registry-options.ts";

const UNDATED: RegisterRefusal = {
  kind: "undated",
  message:
    "the lease token is dated after this replica's clock, and it hears no other replica to tell which is right; try again, or at another replica",
};

/** Dates registrations, so that every replica orders them alike, whichever it hears of first. */
export class RegistrationDates {
  readonly #hlc: HybridClock;
  readonly #others: OtherReplicas | undefined;
  readonly #recoversUntilMs: number;
  readonly #hearsAll = (): boolean => this.#others?.hearsAll() ?? true;
  /** When each manual registration of this replica was last repeated. */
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
  ): Claim {
    const claimed =
      firstRegisteredHlc ??
      (unansweredMs === undefined ? undefined : hlcAt(time.wallMs - unansweredMs));
    // A date from a clock that was ahead still shows that the process is older than its successor.
    if (claimed !== undefined && claimed > hlcAt(time.wallMs) && claimed < (newest?.firstHlc ?? 0))
      return { firstHlc: claimed, hearsAll: this.#hearsAll };
    // A plain registration does not read the clock.
    const firstHlc = claimed === undefined ? undefined : this.#hlc.accepted(claimed, time.wallMs);
    return { firstHlc, hearsAll: this.#hearsAll };
  }

  /**
   * A token from the future is replaced, and the earlier date then counts at every replica. One that hears no other clock
   * must not do that: its own may be the one that is wrong.
   */
  refusalOf(
    { firstRegisteredHlc: claimed }: RegisterInput,
    known: ProcessState | undefined,
    time: { readonly wallMs: number },
  ): RegisterRefusal | undefined {
    if (claimed === undefined || known !== undefined || claimed <= hlcAt(time.wallMs))
      return undefined;
    const isDated =
      this.#hlc.isPlausible(claimed, time.wallMs) || (this.#others?.hasClockWitness() ?? true);
    return isDated ? undefined : UNDATED;
  }

  /**
   * The first registration of a process that is new here. A client can make up its claim, and would then pass for the
   * oldest of its service: the claim counts only as far back as this replica may have missed a registration.
   * @param given by the registry itself
   * @param newest of its id, which a wrong clock may have dated in the future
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

  /** A manual registration was made, or made again. */
  repeated(
    record: InstanceRecord,
    given: number | undefined,
    time: { readonly wallMs: number },
  ): void {
    if (this.#others !== undefined)
      this.#repeatedHlc.set(record, given ?? this.#hlc.tick(time.wallMs));
  }

  /**
   * Of an operator's decision. A replica that is not heard may have counted other ones, so the time in seconds
   * takes the place of the count: the later decision then wins, at replicas of every release.
   */
  leastRevision(wallMs: number): number {
    return this.#others?.hearsEveryone() === false ? Math.floor(wallMs / 1_000) : 0;
  }

  lastRepeated(record: InstanceRecord): number | undefined {
    return this.#repeatedHlc.get(record);
  }
}
