import type { Random } from "../../../src/shared/core/random.ts";
import type { CallRecord } from "./application-protocol.ts";
import type { Service } from "./graph.ts";
import type { Cause } from "./judge.ts";
import type { Operator } from "./operator.ts";
import type { Instance, Isolation, Shop } from "./shop.ts";
import type { Site } from "./site.ts";

/** A running mesh with its normal load. */
export interface Scene {
  readonly site: Site;
  readonly operator: Operator;
  readonly shop: Shop;
  readonly random: Random;
  readonly target: Service;
  /** The target's instances, and the first of them. */
  readonly instances: readonly Instance[];
  readonly first: Instance;
}

/** How the applications' own records show that a change has taken effect. */
export interface Effect {
  readonly isShownBy: (record: CallRecord) => boolean;
  /** The check waits for this many such records. */
  readonly records: number;
}

export interface Change {
  /** What was done, for the trial's line of output. */
  readonly description: string;
  readonly effect: Effect;
  /** What the first finding must name. A control has no cause. */
  readonly cause?: Cause;
  /** The machine that is off. */
  readonly deadMachine?: string;
}

/** A kind of fault or control. */
export interface Scenario {
  /** Set if a quiet mesh would take too long to show the effect. */
  readonly needsBusyMesh?: boolean;
  /** Set if the maintenance of a further machine would leave services without instances, which is a second fault. */
  readonly forbidsMaintenance?: boolean;
  /** Default: 2. */
  readonly targetInstances?: 1;
  /** How the first instance of the target, or of another service, runs apart from the others. */
  readonly apart?: { readonly isolation: Isolation; readonly service?: string };
  /** Sets up what exists before the first check. */
  readonly prepare?: (scene: Scene) => Promise<void>;
  readonly make: (scene: Scene) => Promise<Change> | Change;
}

export const NEXT_VERSION = "v2.7.0";
