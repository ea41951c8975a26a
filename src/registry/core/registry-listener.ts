import type { EndpointState, RemovalReason } from "../../shared/core/endpoint.ts";
import type { InstanceId, ServiceKey } from "../../shared/core/names.ts";
import type { ProcessState } from "./instance-state.ts";
import type { InstanceRecord, RecordLeases, RegisteredService } from "./record.ts";

/** A change of an instance's state or lease group, and what the saved files may hold about the instance until then. */
export interface StoredChange {
  readonly service: ServiceKey;
  readonly id: InstanceId;
  readonly wasOwn: boolean;
  readonly wasForeign: boolean;
  /** Whether a process of the instance may have ended. */
  readonly hasNewEnds: boolean;
  /** Whether an ended process may have been forgotten. Its registration id can then be used again. */
  readonly hasForgotten?: boolean | undefined;
}

/** Receives the changes of a registry, synchronously and in order. */
export interface RegistryListener {
  /** @param former the endpoint's previous state; `undefined` if it is new */
  upserted(record: InstanceRecord, former: EndpointState | undefined): void;
  /** @param process the final state of the record's process, including its `end` */
  removed(record: InstanceRecord, reason: RemovalReason, process: ProcessState): void;
  serviceChanged(service: RegisteredService): void;
  /** Called when a service is dropped after a long time without instances. */
  forgotten?(service: ServiceKey): void;
  /** Called when this replica has changed an instance's state, which must be sent to other replicas. */
  written(service: ServiceKey, id: InstanceId): void;
  /** Called for every change that must reach the disk, whichever replica has made it. */
  stored?(change: StoredChange): void;
  /** Called when another replica becomes a record's owner, because the client moved or the lease was taken over. */
  handedOver(record: InstanceRecord, formerGeneration: number, former: RecordLeases): void;
}

/** Receives the registry's changes synchronously and in order. */
export interface RegistryObserver extends Partial<RegistryListener> {
  /** Called at the end of a batch of changes, when observers may publish them. */
  publish?(): void;
}
