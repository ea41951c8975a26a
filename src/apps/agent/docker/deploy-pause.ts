import { MAX_PAUSE_MS } from "../../../shared/core/restart-hold.ts";
import type { Clock } from "../../../shared/timing/clock.ts";
import type { ManagedContainer } from "./managed-container.ts";

/** Keeps new requests out of a group of containers, until Compose begins to start the replacements of their project. */
export class DeployPause {
  readonly #id: string;
  readonly #members = new Set<ManagedContainer>();
  readonly #replacements = new Set<ManagedContainer>();
  readonly #cancelExpiry: () => void;
  readonly #onEnd: () => void;

  constructor(clock: Clock, onEnd: () => void) {
    this.#id = String(clock.wallMs());
    this.#onEnd = onEnd;
    this.#cancelExpiry = clock.after(MAX_PAUSE_MS, () => this.end());
  }

  add(member: ManagedContainer): void {
    this.#members.add(member);
    member.setPause(this.#id);
  }

  /**
   * Ends the pause if a replacement has started or was removed. Compose stops no further container after either event.
   * @param created the project's containers that have not started yet
   */
  review(created: readonly ManagedContainer[]): void {
    for (const one of created) this.#replacements.add(one);
    if (this.#replacements.size > created.length) this.end();
  }

  end(): void {
    this.#cancelExpiry();
    for (const member of this.#members) member.setPause(undefined);
    this.#onEnd();
  }
}
