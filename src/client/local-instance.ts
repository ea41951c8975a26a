import type { Instance, ServiceDefaults } from "../core/model/instance.ts";
import type { ProbePlan } from "./health-monitor.ts";
import type { AddressChoice } from "./own-address.ts";

/** An instance that this agent registers and probes, as configured. */
export interface LocalInstance {
  /** `namespace/service/id`: unique in one configuration. */
  readonly key: string;
  /** All but the identity and health of the process, which are known at run time only. */
  readonly instance: Omit<Instance, "registrationId" | "generation" | "health">;
  readonly defaults: ServiceDefaults | undefined;
  /** `undefined` switches probes off: the instance counts as healthy while the agent runs. */
  readonly probe: ProbePlan | undefined;
  /** Set when the settings leave the address open; it is 127.0.0.1 until it is chosen. */
  readonly addressChoice?: AddressChoice;
  /** The only machine on which the address leads to this instance. Default: the address is valid everywhere. */
  readonly machine?: string;
  /** Where the program listens, when its address is that of its agent. */
  readonly programHost?: string;
  /** The address from which the inbound listener connects to the program. Default: the system chooses, usually 127.0.0.1. */
  readonly sourceAddress?: string;
  /** Where the program is also looked for, besides loopback. */
  readonly otherProgramHost?: string;
  /** Without a probe: whether one connection checks where the program listens. */
  readonly isLookedFor?: boolean;
}

/** What can change while an instance stays the same process at the same address. */
export interface InstanceLabels extends Pick<LocalInstance, "defaults"> {
  readonly instance: Pick<LocalInstance["instance"], "weight" | "priority" | "metadata">;
}

export function withLabelsOf(
  local: LocalInstance,
  { defaults, instance }: InstanceLabels,
): LocalInstance {
  const { weight, priority, metadata } = instance;
  return { ...local, defaults, instance: { ...local.instance, weight, priority, metadata } };
}
