import type { Listing, OneWayMirror, Scope, Steps, Wanted } from "../core/mirroring/one-way.ts";
import { errorMessage } from "../core/model/mesh-error.ts";
import type { Clock } from "../ports/clock.ts";
import type { Log } from "../ports/log.ts";

/** Calls under way at once: enough to write thousands of entries in seconds, too few to burden a registry. */
const MAX_CALLS = 64;

export interface CopyTarget {
  /** For logs: `etcd shop`, for example. */
  readonly name: string;
  /** For logs: what an entry is. Default: `an instance`. */
  readonly noun?: string;
  /** What comes from the source; `undefined` while either of them is out of reach. */
  present(): Listing | undefined;
  write(name: string): Promise<void>;
  remove(name: string): Promise<void>;
}

/** Brings a target up to date with one source. */
export class OneWayCopy {
  readonly #target: CopyTarget;
  readonly #clock: Clock;
  readonly #log: Log;
  readonly #mirror: OneWayMirror;
  /** The last refusal of each entry, so that a lasting one is logged once. */
  readonly #problems = new Map<string, string>();
  #isAtWork = false;
  #scope: Scope = "known";

  /** @param mirror decides what to do */
  constructor(target: CopyTarget, mirror: OneWayMirror, clock: Clock, log: Log) {
    this.#target = target;
    this.#mirror = mirror;
    this.#clock = clock;
    this.#log = log;
  }

  list(wanted: Wanted, isGapless: boolean): void {
    this.#mirror.list(wanted, isGapless);
  }

  /** News of one entry. @param text `undefined` when it has left */
  change(name: string, text: string | undefined): void {
    this.#mirror.change(name, text);
  }

  /** The entries whose last write or removal failed, with the reason. */
  get problems(): ReadonlyMap<string, string> {
    return this.#problems;
  }

  /** Repeats at once what failed, because the target is within reach again. */
  retry(): void {
    this.#mirror.retry();
  }

  /** Does what is due. Called after each change of either side, and now and then. */
  async work(scope: Scope = "all"): Promise<void> {
    if (scope === "all") this.#scope = scope;
    if (this.#isAtWork) return;
    this.#isAtWork = true;
    for (let steps = this.#due(); steps !== undefined; steps = this.#due()) {
      const target = this.#target;
      await Promise.all(steps.writes.map((name) => this.#try(name, "wrote", target.write(name))));
      // After the writes, so that a list whose entries are all replaced is never empty.
      await Promise.all(
        steps.removals.map((name) => this.#try(name, "removed", target.remove(name))),
      );
    }
    this.#isAtWork = false;
  }

  /** @returns `undefined` when there is nothing to do */
  #due(): Steps | undefined {
    const present = this.#target.present();
    if (present === undefined) return undefined;
    const steps = this.#mirror.steps(present, this.#clock.nowMs(), MAX_CALLS, this.#scope);
    if (this.#scope === "all")
      for (const name of this.#problems.keys())
        if (!this.#mirror.differs(name)) this.#problems.delete(name);
    this.#scope = "known";
    return steps.writes.length + steps.removals.length > 0 ? steps : undefined;
  }

  async #try(entry: string, what: string, done: Promise<void>): Promise<void> {
    const { name: to, noun = "an instance" } = this.#target;
    const fields = { to, entry };
    try {
      await done;
      this.#problems.delete(entry);
      this.#log.info(fields, `${what} ${noun}`);
    } catch (error) {
      const problem = errorMessage(error);
      if (this.#problems.get(entry) === problem) return;
      this.#problems.set(entry, problem);
      this.#log.warn({ ...fields, problem }, `could not mirror ${noun}; trying again`);
    }
  }
}
