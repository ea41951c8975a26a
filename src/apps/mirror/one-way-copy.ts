import type { Clock } from "../../ports/clock.ts";
import type { Log } from "../../ports/log.ts";
import type { Listing, OneWayMirror, Wanted } from "./core/one-way.ts";

/** Calls under way at once: enough to write thousands of entries in seconds, too few to burden a registry. */
const MAX_CALLS = 64;

export interface CopyTarget {
  /** For logs: `etcd shop`, for example. */
  readonly name: string;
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

  /** @param mirror decides what to do */
  constructor(target: CopyTarget, mirror: OneWayMirror, clock: Clock, log: Log) {
    this.#target = target;
    this.#mirror = mirror;
    this.#clock = clock;
    this.#log = log;
  }

  list(wanted: Wanted, isGapless: boolean): void {
    this.#mirror.list(wanted, isGapless);
    for (const name of this.#problems.keys()) if (!wanted.has(name)) this.#problems.delete(name);
  }

  /** Repeats at once what failed, because the target is within reach again. */
  retry(): void {
    this.#mirror.retry();
  }

  /** Does what is due. Called after each change of either side, and now and then. */
  async work(): Promise<void> {
    if (this.#isAtWork) return;
    this.#isAtWork = true;
    while (await this.#next());
    this.#isAtWork = false;
  }

  /** @returns whether there was something to do */
  async #next(): Promise<boolean> {
    const present = this.#target.present();
    if (present === undefined) return false;
    const { writes, removals } = this.#mirror.steps(present, this.#clock.nowMs(), MAX_CALLS);
    await Promise.all([
      ...writes.map((name) => this.#try(name, "wrote", this.#target.write(name))),
      ...removals.map((name) => this.#try(name, "removed", this.#target.remove(name))),
    ]);
    return writes.length + removals.length > 0;
  }

  async #try(entry: string, what: string, done: Promise<void>): Promise<void> {
    const fields = { to: this.#target.name, entry };
    try {
      await done;
      this.#problems.delete(entry);
      this.#log.info(fields, `${what} an instance`);
    } catch (error) {
      const problem = error instanceof Error ? error.message : String(error);
      if (this.#problems.get(entry) === problem) return;
      this.#problems.set(entry, problem);
      this.#log.warn({ ...fields, problem }, "could not mirror an instance; trying again");
    }
  }
}
