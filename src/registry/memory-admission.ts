import type { EndpointState } from "../shared/core/endpoint.ts";
import { RepeatedLogFilter } from "../shared/core/repeated-messages.ts";
import type { Log } from "../shared/log/log.ts";
import type { Clock } from "../shared/timing/clock.ts";
import type { InstanceRecord } from "./core/record.ts";
import type { RegistryObserver } from "./core/registry-listener.ts";

/**
 * Stops the registry from growing while a replica is nearly out of memory. Every replica holds every instance, so all replicas refuse.
 * An instance that leaves makes room for another, because a service must not lose instances that are only being replaced.
 */
export class MemoryAdmission implements RegistryObserver {
  readonly #lowReplicaId: () => string | undefined;
  readonly #clock: Clock;
  readonly #log: Log;
  readonly #warnings = new RepeatedLogFilter();
  #vacancies = 0;

  /** @param lowReplicaId returns the id of a replica that is nearly out of memory */
  constructor(lowReplicaId: () => string | undefined, clock: Clock, log: Log) {
    this.#clock = clock;
    this.#log = log;
    this.#lowReplicaId = lowReplicaId;
  }

  removed(): void {
    this.#vacancies = this.#lowReplicaId() === undefined ? 0 : this.#vacancies + 1;
  }

  upserted(_record: InstanceRecord, former: EndpointState | undefined): void {
    if (former === undefined && this.#vacancies > 0) this.#vacancies--;
  }

  /** Returns why no instance may be added, if that is the case. */
  refusal(): string | undefined {
    const replicaId = this.#lowReplicaId();
    if (replicaId === undefined) this.#vacancies = 0;
    if (replicaId === undefined || this.#vacancies > 0) return undefined;
    const refusal = `replica ${replicaId} is nearly out of memory, so no more instances can register; give it more memory, or remove instances`;
    if (this.#warnings.isDue(refusal, this.#clock.nowMs()))
      this.#log.warn({}, `a registration was refused: ${refusal}`);
    return refusal;
  }
}
