import type { MeshError } from "../../../shared/core/mesh-error.ts";
import type { ServiceKey } from "../../../shared/core/names.ts";
import type { Principal } from "../../../shared/listener/authorizer.ts";
import type { Guard } from "./guard.ts";
import type { AuthorizedStream } from "./rights.ts";

/** The number of services tracked per stream. A stream with more is closed at any change of the rules. */
const MAX_NAMES = 20_000;

/**
 * Records which services a stream was allowed or denied to watch. If a decision changes, the stream is closed and its
 * client reconnects.
 */
export class WatchAccessDecisions implements AuthorizedStream {
  readonly caller: Principal;
  readonly end: AuthorizedStream["end"];
  readonly #guard: Guard;
  #wasAllowed: Map<ServiceKey, boolean> | undefined;
  /** The rules that applied when the stream first had more than `MAX_NAMES` decisions to remember. */
  #overflowedIn: object | undefined;

  constructor(guard: Guard, caller: Principal, end: AuthorizedStream["end"]) {
    this.#guard = guard;
    this.caller = caller;
    this.end = end;
  }

  refusal(key: ServiceKey): MeshError | undefined {
    const refusal = this.#guard.refusal(this.caller, "watch", key);
    const { rules } = this.#guard.rights;
    if (rules === undefined) return refusal;
    this.#wasAllowed ??= new Map();
    if (this.#wasAllowed.size >= MAX_NAMES) this.#overflowedIn ??= rules;
    // Keep the first decision, because the stream may still be sending data under that decision.
    else this.#wasAllowed.getOrInsert(key, refusal === undefined);
    return refusal;
  }

  forget(key: ServiceKey): void {
    this.#wasAllowed?.delete(key);
  }

  isUnchanged(): boolean {
    const { rules } = this.#guard.rights;
    if ((this.#overflowedIn ?? rules) !== rules) return false;
    return [...(this.#wasAllowed ?? [])].every(
      ([key, was]) => was === (this.#guard.refusal(this.caller, "watch", key) === undefined),
    );
  }
}
