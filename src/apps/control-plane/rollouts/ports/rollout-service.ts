import type { ServiceKey } from "../../../../core/model/names.ts";
import type { RolloutStatus } from "../../../../gen/weir/v1/route.ts";
import type { Principal } from "../../../../ports/authorizer.ts";
import type { RolloutPlan } from "../core/rollout.ts";

export type RolloutAction = "pause" | "resume" | "promote" | "abort";

/** `weir.v1.RolloutService`. Methods throw MeshError. A change that is repeated with its `requestId` is made once. */
export interface RolloutService {
  start(
    caller: Principal,
    service: ServiceKey,
    plan: RolloutPlan,
    requestId: string,
  ): Promise<RolloutStatus>;
  change(
    caller: Principal,
    service: ServiceKey,
    action: RolloutAction,
    requestId: string,
  ): Promise<RolloutStatus>;
  get(caller: Principal, service: ServiceKey): Promise<RolloutStatus>;
  /** Without the agents that each waits for. @param namespace `""` for all */
  list(caller: Principal, namespace: string): RolloutStatus[];
}
