import type { Metadata } from "../shared/core/instance.ts";
import type { Principal } from "../shared/listener/authorizer.ts";

/** The weight that an operator sets for one instance, or for all instances with the given labels. */
export interface WeightChange {
  readonly namespace: string;
  readonly service: string;
  /** `""` if `labels` selects the instances. */
  readonly instanceId: string;
  readonly labels: Metadata;
  /** `undefined` removes the operator's weight. */
  readonly weight: number | undefined;
}

export interface WeightChangeResult {
  /** The revision of the service's `Weights` resource; 0 if there was nothing to remove. */
  readonly revision: number;
  readonly changed: boolean;
  readonly instanceCount: number;
  /** Human-readable warnings about anything that limits the change's effect. */
  readonly warnings: readonly string[];
}

export interface WeightService {
  /** Resolves after the change is stored. Rejects with a MeshError. */
  set(caller: Principal, change: WeightChange): Promise<WeightChangeResult>;
}
