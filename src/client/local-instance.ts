import type { Instance, ServiceDefaults } from "../shared/core/instance.ts";
import type { ProbePlan } from "./health-monitor.ts";
import type { OwnAddressMode } from "./own-address.ts";

/** An instance that this agent registers and probes, as configured. */
export interface LocalInstance {
  /** `namespace/service/id`: unique in one configuration. */
  readonly key: string;
  /** The instance without its process identity and health, which are known only at run time. */
  readonly instance: Omit<Instance, "registrationId" | "generation" | "health">;
  readonly defaults: ServiceDefaults | undefined;
  /** `undefined` switches probes off: the instance counts as healthy while the agent runs. */
  readonly probe: ProbePlan | undefined;
  /** How to choose the address if the settings do not fix one. Until it is chosen, the address is 127.0.0.1. */
  readonly addressChoice?: OwnAddressMode;
  /** The id of the machine, set if the address is valid only on that machine, such as a loopback address. */
  readonly machine?: string;
  /** The host on which the program listens; set if the instance registers its agent's address instead. */
  readonly programHost?: string;
  /** The address from which the inbound listener connects to the program. Default: the system chooses, usually 127.0.0.1. */
  readonly sourceAddress?: string;
  /** An additional host, besides loopback, on which to search for the program. */
  readonly otherProgramHost?: string;
  /** For an instance without a probe: whether to make one test connection to find where the program listens. */
  readonly isLookedFor?: boolean;
  /** When the application started. An operator's drain from after that time outlasts a restart of the agent. */
  readonly startedAtWallMs?: number | undefined;
  /** If set, every drain of the instance announces a replacement, for which callers wait at most this long. */
  readonly restartHoldMs?: number;
}

/** The fields of an instance that can change without a new process or address. */
export interface InstanceLabels extends Pick<LocalInstance, "defaults"> {
  readonly instance: Pick<LocalInstance["instance"], "weight" | "priority" | "metadata">;
  /** The ports that are registered already, followed by new ones. Default: unchanged. */
  readonly ports?: Instance["ports"] | undefined;
}

export function withLabelsOf(
  local: LocalInstance,
  { defaults, instance, ports = local.instance.ports }: InstanceLabels,
): LocalInstance {
  const { weight, priority, metadata } = instance;
  return { ...local, defaults, instance: { ...local.instance, weight, priority, metadata, ports } };
}
