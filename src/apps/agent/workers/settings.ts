import type { ProxyPlan, ProxyRoleOptions } from "../runtime/settings.ts";

export interface AppliedProxyPlan {
  readonly plan: ProxyPlan;
  readonly id: string;
  /** The addresses that the primary has bound, by listener key. */
  readonly addresses: ReadonlyMap<string, string>;
}

export interface WorkerSettings extends AppliedProxyPlan {
  readonly softwareVersion: string;
  readonly traits: ProxyRoleOptions;
}

/** Returns a worker's proxy configuration. Only the primary handles instances, inbound ports and `subscribeAll`. */
export function workerPlanOf({ plan, id }: AppliedProxyPlan): ProxyPlan {
  return { ...plan, instances: [], config: { ...plan.config, id, subscribeAll: false } };
}

/** The services that requests may come from. */
export function callerServicesOf({ instances = [] }: ProxyPlan): string[] {
  return instances.map(({ instance }) => `${instance.namespace}/${instance.service}`);
}
