import type { Metadata } from "../core/model/instance.ts";
import type { Principal } from "./authorizer.ts";

/** An operator's weight for one instance, or for all that have some labels. */
export interface WeightChange {
  readonly namespace: string;
  readonly service: string;
  /** `""` with labels. */
  readonly instanceId: string;
  readonly labels: Metadata;
  /** `undefined` removes it. */
  readonly weight: number | undefined;
}

export interface ChangedWeight {
  /** Of the service's `Weights` resource; 0 when there was nothing to remove. */
  readonly revision: number;
  readonly changed: boolean;
  /** How many registered instances the change selects. */
  readonly instanceCount: number;
  /** What limits its effect, for people. */
  readonly warnings: readonly string[];
}

export interface WeightService {
  /** Stored before it resolves. Rejects with a MeshError. */
  set(caller: Principal, change: WeightChange): Promise<ChangedWeight>;
}
