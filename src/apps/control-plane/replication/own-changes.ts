import type { InstanceId, ServiceKey } from "../../../core/model/names.ts";
import type { Origin } from "../../../core/model/origin.ts";
import type { Registry } from "../../../core/registry/registry.ts";
import { ChangeLog } from "../../../core/replication/change-log.ts";
import type { ChangeBatch, StateEntry } from "../../../core/replication/messages.ts";
import type { Clock } from "../../../ports/clock.ts";
import { Coalescer } from "../discovery/coalescer.ts";

/** The instances that this replica changed, as it sends them to the others. */
export class OwnChanges {
  #log: ChangeLog;
  readonly #registry: Registry;
  readonly #send: (batch: ChangeBatch) => void;
  readonly #pending = new Map<string, readonly [ServiceKey, InstanceId]>();
  readonly #coalescer: Coalescer;

  constructor(
    origin: Origin,
    clock: Clock,
    registry: Registry,
    send: (batch: ChangeBatch) => void,
  ) {
    this.#log = new ChangeLog(origin);
    this.#registry = registry;
    this.#send = send;
    this.#coalescer = new Coalescer(clock, () => this.#flush());
  }

  get log(): ChangeLog {
    return this.#log;
  }

  /** The number that the last written change has, or will get. */
  get lastSeq(): number {
    return this.#log.seq + this.#pending.size;
  }

  /** Numbers changes anew, under a higher epoch: other replicas then compare everything. */
  restart(epoch: number): void {
    const { origin, limits } = this.#log;
    this.#log = new ChangeLog({ ...origin, epoch }, limits);
    // Others report position 0 while they lack instances, so it must not be the last one.
    for (const { records } of this.#registry.services.values()) {
      const own = [...records.values()].find(({ isOwn }) => isOwn);
      if (own !== undefined) this.written(own.service.key, own.id);
    }
    this.publish();
  }

  /** The instance's state is read when it is sent: several changes cost one message. */
  written(service: ServiceKey, id: InstanceId): void {
    this.#pending.set(`${service}/${id}`, [service, id]);
  }

  /** Sends what was written: now, or within 2 ms together with later changes. */
  publish(): void {
    if (this.#pending.size > 0) this.#coalescer.changed();
  }

  /** Sends it now: numbered changes count in the position that agents receive. */
  flush(): void {
    if (this.#pending.size > 0) this.#coalescer.changed(true);
  }

  stop(): void {
    this.#coalescer.stop();
  }

  #flush(): boolean {
    const entries = Array.from(this.#pending.values(), ([service, id]): StateEntry => {
      return { service, id, state: this.#registry.stateOf(service, id) };
    });
    this.#pending.clear();
    for (const batch of this.#log.append(entries)) this.#send(batch);
    return true;
  }
}
