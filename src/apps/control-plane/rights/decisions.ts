import type { MeshError } from "../../../core/model/mesh-error.ts";
import type { ServiceKey } from "../../../core/model/names.ts";
import type { Principal } from "../../../ports/authorizer.ts";
import type { Guard } from "./guard.ts";
import type { JudgedStream } from "./rights.ts";

/** Beyond this many names, a stream is judged by whether the rules changed at all. */
const MAX_NAMES = 20_000;

/** What a stream was allowed and refused to watch. It ends when one of the answers changes, and its client asks again. */
export class Decisions implements JudgedStream {
  readonly caller: Principal;
  readonly end: JudgedStream["end"];
  readonly #guard: Guard;
  #wasAllowed: Map<ServiceKey, boolean> | undefined;
  /** The rules under which a name did not fit. */
  #overflowedIn: object | undefined;

  constructor(guard: Guard, caller: Principal, end: JudgedStream["end"]) {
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
    // The first answer counts: what it allowed is still being sent.
    else if (!this.#wasAllowed.has(key)) this.#wasAllowed.set(key, refusal === undefined);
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
