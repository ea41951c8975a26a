/** What the benchmark measures. A scene is set up once in each size, and all of its rows share it. */
import type { Random } from "../../src/shared/core/random.ts";
import type { Metered, Usage } from "./meters.ts";
import type { Product } from "./setup/product.ts";

export interface Stage {
  readonly product: Product;
  /** Multiplies everything that grows in the scene. */
  readonly scale: 1 | 10;
  /** Draws the scene's inputs from the seed. */
  readonly random: Random;
}

export interface Setup {
  /** The running processes by role, such as `replica`. */
  readonly processes: Map<string, readonly Metered[]>;
}

/** How often an operation runs. Each round is measured by itself, and the median counts. */
export interface Rhythm {
  /** The operation first runs unmeasured for this long, so that both sizes run optimised code. */
  readonly warmUpMs: number;
  /** A round repeats the operation for this long. With 0, a round is one operation. */
  readonly roundMs: number;
  /** The shortest time from the start of one operation to that of the next. */
  readonly paceMs: number;
  readonly minRounds: number;
  /** Further rounds follow until this time has passed. */
  readonly totalMs: number;
}

const ONCE: Rhythm = { warmUpMs: 0, roundMs: 0, paceMs: 0, minRounds: 1, totalMs: 0 };

export const RHYTHMS = {
  once: ONCE,
  read: { ...ONCE, warmUpMs: 250, minRounds: 15, totalMs: 500 },
  list: { ...ONCE, warmUpMs: 150, minRounds: 3, totalMs: 700 },
  command: { ...ONCE, minRounds: 3 },
  request: { ...ONCE, warmUpMs: 1_500, roundMs: 100, minRounds: 9 },
  /** A round spans the two seconds for which processes may delay their writes. */
  change: { ...ONCE, warmUpMs: 1_000, roundMs: 2_000, paceMs: 20, minRounds: 3 },
} as const satisfies Record<string, Rhythm>;

export interface Row<S> {
  readonly name: string;
  /** `flat` is one request or one change, whose cost must not grow. `linear` is work that must read everything. */
  readonly kind: "flat" | "linear";
  /** The roles of the running processes that do the work. */
  readonly serving: readonly string[];
  /** Roles that are measured for comparison, and do not count towards the growth. */
  readonly peers?: readonly string[];
  readonly rhythm: Rhythm;
  /** Runs once, unmeasured. */
  prepare?(setup: S): Promise<unknown>;
  /** Runs unmeasured before each round. */
  before?(setup: S): Promise<unknown>;
  /**
   * One operation, which rejects unless its answer is right. Without it, the row measures what the processes use by themselves.
   * @returns the usage of a process that ran only for this operation
   */
  run?(setup: S): Promise<Usage> | Promise<void>;
  /** Runs unmeasured after the last round, and rejects unless the operations have had their effect. */
  verify?(setup: S): Promise<unknown>;
}

/** Rows that need the same state of a scene. The idle cost of the processes is measured anew for each phase. */
export interface Phase<S> {
  enter?(setup: S): Promise<unknown>;
  /** Whether the processes have steady work beside the rows. Otherwise the rows begin when the processes are calm. */
  readonly isBusy?: boolean;
  readonly rows: readonly Row<S>[];
}

export interface Scene<S extends Setup> {
  readonly name: string;
  /** Whatever it starts ends with the current fixture. */
  start(stage: Stage): Promise<S>;
  readonly phases: readonly Phase<S>[];
}

/** The rhythm of a row without an operation. @param roundMs a multiple of the periods of the processes' timers */
export function idleFor(roundMs: number): Rhythm {
  return { ...ONCE, warmUpMs: roundMs, roundMs, paceMs: roundMs, minRounds: 3 };
}
