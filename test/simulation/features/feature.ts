import type { Break } from "../breaks.ts";
import type { Fault, Step } from "../plan.ts";
import type { ReplicaHooks } from "../sim-world.ts";
import type { World } from "../world.ts";

/** A part of the control plane in the simulation: what happens to it, and what must hold. */
export interface Feature<Kind extends string = string> {
  readonly name: string;
  /** Whether a seed has it. Each feature costs time, so most are in a share of the seeds. */
  readonly isIn: (seed: number) => boolean;
  /** Its kinds of steps, and about how many of each a run has. Names are unique among all features. */
  readonly steps: Readonly<Record<Kind, number>>;
  /** Those of its steps that are faults, and are counted as such. */
  readonly faults?: readonly NoInfer<Kind>[];
  /** Faults after which its laws cannot hold: its seeds go without them. */
  readonly excludes?: readonly Fault[];
  /** Bugs that its laws must find, by the names that `--break` takes. */
  readonly breaks?: Readonly<Record<string, Break>>;
  /** Called before any process starts. */
  readonly open: (world: World) => FeatureRun<NoInfer<Kind>>;
}

/** A feature in one run. Laws that hold at all times call `world.violate` when they are broken. */
export interface FeatureRun<Kind extends string = string> extends ReplicaHooks {
  /** Awaited before any process starts. */
  prepare?(): Promise<void>;
  /** Called after the run, however it ended. */
  close?(): void;
  /** Each returns false when its step fits nothing now. */
  readonly actions: Readonly<Record<Kind, (step: Step) => unknown>>;
  /** Ends its faults after the last step, before the dead processes start again. */
  heal?(): void;
  /** How much longer than usual the system may take to converge, by design. */
  readonly moreTimeMs?: number;
  /** What is not yet as it must become after the last fault; `undefined` when all is well. */
  whyNotConverged?(): string | undefined;
}
