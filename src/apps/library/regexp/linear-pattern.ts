import { spendMatchStep } from "../../../routing/core/match-budget.ts";
import type { TextPattern } from "../../../routing/core/route-spec.ts";
import { Automaton, type State } from "./automaton.ts";

/** The position in the text for each slot. Threads share the list until one of them changes it. */
type Captures = readonly (number | undefined)[];

interface Thread {
  state: State | undefined;
  captures: Captures | undefined;
  /** Whether the thread has consumed a character since it last entered an optional repetition. */
  hasConsumed: boolean;
}

/**
 * Matches a JavaScript regular expression at the start of a text, in linear time and without a V8 flag. Like V8's linear
 * engine, it is a Pike VM: all alternatives advance together, in order of priority, and threads that meet are merged.
 */
export class LinearPattern implements TextPattern {
  readonly source: string;
  readonly #automaton: Automaton;
  /** The last step that reached each state, for both values of `hasConsumed`. */
  readonly #visits: Float64Array;
  #step = 0;

  /** @throws SyntaxError if the expression is invalid, is too large or needs backtracking */
  constructor(source: string) {
    this.source = source;
    this.#automaton = new Automaton(source);
    this.#visits = new Float64Array(2 * this.#automaton.size);
  }

  test(text: string): boolean {
    return this.#run(text, undefined) !== undefined;
  }

  exec(text: string): (string | undefined)[] | null {
    const positions = this.#run(text, [])?.captures;
    if (positions === undefined) return null;
    return this.#automaton.groups.map((_, i) => {
      const start = positions[2 * i];
      return start === undefined ? undefined : text.slice(start, positions[2 * i + 1]);
    });
  }

  /** @param captures `undefined` if the caller needs none */
  #run(text: string, captures: Captures | undefined): Thread | undefined {
    let winner: Thread | undefined;
    const stack: Thread[] = [{ state: this.#automaton.start, captures, hasConsumed: true }];
    const survivors: Thread[] = [];
    for (let at = 0; stack.length > 0; at++) {
      this.#step += 1;
      for (let thread = stack.pop(); thread !== undefined; thread = stack.pop()) {
        const end = this.#advance(thread, text, at, stack);
        if (end === "consume") survivors.push(thread);
        if (end !== "accept") continue;
        winner = thread;
        // The remaining threads have a lower priority.
        stack.length = 0;
      }
      for (let one = survivors.pop(); one !== undefined; one = survivors.pop()) stack.push(one);
    }
    return winner;
  }

  /** Runs a thread until it consumes a character, matches or fails. Its forks are added to `stack`. */
  #advance(thread: Thread, text: string, at: number, stack: Thread[]): State["kind"] | undefined {
    for (let { state } = thread; state !== undefined && spendMatchStep(); state = state.next) {
      const visit = 2 * state.id + (thread.hasConsumed ? 1 : 0);
      if (this.#visits[visit] === this.#step) break;
      this.#visits[visit] = this.#step;
      if (!applyState(state, thread, text, at, stack)) break;
      if (state.kind !== "consume" && state.kind !== "accept") continue;
      thread.state = state.next;
      thread.hasConsumed = true;
      return state.kind;
    }
    return undefined;
  }
}

/** @returns whether the thread continues */
function applyState(
  state: State,
  thread: Thread,
  text: string,
  at: number,
  stack: Thread[],
): boolean {
  const { kind, atom, slots } = state;
  if (atom !== undefined) {
    atom.lastIndex = at;
    return atom.test(text);
  }
  const { captures, hasConsumed } = thread;
  if (kind === "leave") return hasConsumed;
  if (kind === "enter") thread.hasConsumed = false;
  else if (kind === "fork") stack.push({ state: state.other, captures, hasConsumed });
  else if (captures !== undefined && slots.length > 0) {
    const changed = captures.slice();
    for (const slot of slots) changed[slot] = kind === "save" ? at : undefined;
    thread.captures = changed;
  }
  return true;
}
