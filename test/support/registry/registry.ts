import { NO_DRAIN_DECISION } from "../../../src/registry/core/drain-decision.ts";
import type { ProcessState } from "../../../src/registry/core/instance-state.ts";
import type { InstanceRecord } from "../../../src/registry/core/record.ts";
import { Registry } from "../../../src/registry/core/registry.ts";
import type { RegistryListener } from "../../../src/registry/core/registry-listener.ts";
import type { RegistryOptions } from "../../../src/registry/core/registry-options.ts";
import type { ServiceDefaults } from "../../../src/shared/core/instance.ts";
import type { ValidInstance } from "../../../src/shared/core/validate-instance.ts";
import { aLeaseKey, anInstance } from "./builders.ts";

const nothing = (): void => undefined;

/** Creates a registry whose own replica id is `us`. */
export function aRegistry(
  listener: Partial<RegistryListener> = {},
  options: Partial<RegistryOptions> = {},
): Registry {
  return new Registry(
    {
      upserted: nothing,
      removed: nothing,
      serviceChanged: nothing,
      written: nothing,
      handedOver: nothing,
      ...listener,
    },
    { self: { replicaId: "us", epoch: 1 }, ...options },
  );
}

/** Builds the replicated state of an instance's process. The owner defaults to the replica id `them`. */
export function aProcessState(
  of: Parameters<typeof anInstance>[0] = {},
  more: Partial<ProcessState> & {
    readonly owner?: string;
    readonly adoption?: number;
    readonly revision?: number;
    readonly isSuspect?: boolean;
    readonly defaults?: ServiceDefaults;
  } = {},
): ProcessState {
  const {
    owner = "them",
    adoption = 0,
    revision = 0,
    isSuspect = false,
    defaults,
    ...state
  } = more;
  const instance: ValidInstance = anInstance(of);
  return {
    registrationId: instance.registrationId,
    firstHlc: 1_000,
    attachment: {
      instance,
      defaults,
      adoption,
      revision,
      isSuspect,
      owner: { replicaId: owner, epoch: 1 },
    },
    decision: NO_DRAIN_DECISION,
    end: undefined,
    ...state,
  };
}

/** Merges another replica's state for an instance of `default/orders`. @returns the instance's record */
export function mergeInstanceState(
  registry: Registry,
  ...state: readonly ProcessState[]
): InstanceRecord {
  const { id = "a" } = state[0]?.attachment?.instance ?? {};
  const lease = aLeaseKey(id);
  const time = { nowMs: 0, wallMs: 1_700_000_000_000 };
  registry.merge(lease.service, lease.instanceId, state, time);
  const record = registry.find(lease);
  if (record === undefined) throw new Error(`there is no ${id}`);
  return record;
}
