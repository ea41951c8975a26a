import { MAX_PAUSE_MS } from "../../../shared/core/restart-hold.ts";
import type { Clock } from "../../../shared/timing/clock.ts";
import type { ManagedContainer } from "./managed-container.ts";

/** The time for callers to learn of a pause that the control plane has accepted. */
const PROPAGATION_MS = 500;

/** If Compose creates no container within this time after its stops, it is not deploying. */
const CREATION_MS = 1_500;

/** Keeps new requests out of a group of containers, until Compose begins to start the replacements of their project. */
export class DeployPause {
  readonly #clock: Clock;
  readonly #id: string;
  readonly #members = new Set<ManagedContainer>();
  readonly #replacements = new Set<ManagedContainer>();
  readonly #cancelExpiry: () => void;
  readonly #onEnd: () => void;
  /** When a member's label was last seen unconfirmed; `undefined` once callers know all labels. */
  #unconfirmedAtMs: number | undefined;
  #cancelCreationWait: (() => void) | undefined;

  constructor(clock: Clock, onEnd: () => void) {
    this.#clock = clock;
    this.#id = String(clock.wallMs());
    this.#onEnd = onEnd;
    this.#cancelExpiry = clock.after(MAX_PAUSE_MS, () => this.end());
  }

  add(member: ManagedContainer): void {
    this.#members.add(member);
    member.setPause(this.#id);
    this.#unconfirmedAtMs = this.#clock.nowMs();
  }

  /** Returns whether callers have had time to learn of the pause. Call it repeatedly until it returns `true`. */
  checkPropagated(): boolean {
    if (this.#unconfirmedAtMs === undefined) return true;
    const nowMs = this.#clock.nowMs();
    if ([...this.#members].some((one) => one.awaitsConfirmation)) this.#unconfirmedAtMs = nowMs;
    else if (nowMs - this.#unconfirmedAtMs >= PROPAGATION_MS) this.#unconfirmedAtMs = undefined;
    return this.#unconfirmedAtMs === undefined;
  }

  /**
   * Ends the pause if a replacement has started or was removed. Compose stops no further container after either event.
   * @param created the project's containers that have not started yet
   */
  review(created: readonly ManagedContainer[]): void {
    for (const one of created) this.#replacements.add(one);
    if (this.#replacements.size > created.length) this.end();
    else if (created.length === 0 && ![...this.#members].some((one) => one.isStopping))
      this.#cancelCreationWait ??= this.#clock.after(CREATION_MS, () => this.end());
    else {
      this.#cancelCreationWait?.();
      this.#cancelCreationWait = undefined;
    }
  }

  end(): void {
    this.#cancelExpiry();
    this.#cancelCreationWait?.();
    for (const member of this.#members) member.setPause(undefined);
    this.#onEnd();
  }
}
