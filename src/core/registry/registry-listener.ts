import type { EndpointState, RemovalReason } from "../model/endpoint.ts";
import type { InstanceId, ServiceKey } from "../model/names.ts";
import type { ProcessState } from "./instance-state.ts";
import type { InstanceRecord, RecordLeases, RegisteredService } from "./record.ts";

/** Receives the changes of a registry, synchronously and in order. */
export interface RegistryListener {
  /** @param former its state before; `undefined` when it is new */
  upserted(record: InstanceRecord, former: EndpointState | undefined): void;
  /** @param process the state of the record's process, with its end */
  removed(record: InstanceRecord, reason: RemovalReason, process: ProcessState): void;
  serviceChanged(service: RegisteredService): void;
  /** A service was without instances for so long that it is unknown again. */
  forgotten?(service: ServiceKey): void;
  /** This replica changed the state of an instance: other replicas must be informed. */
  written(service: ServiceKey, id: InstanceId): void;
  /** A record of this replica now belongs to another one, which its client attached to, or which took it over. */
  handedOver(record: InstanceRecord, formerGeneration: number, former: RecordLeases): void;
}

/** Receives the registry's changes synchronously and in order. Every callback is optional. */
export interface RegistryObserver extends Partial<RegistryListener> {
  /** A batch of changes ended: observers may pass them on now. */
  publish?(): void;
}
