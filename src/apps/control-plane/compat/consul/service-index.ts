import type { InstanceRecord } from "../../../../registry/core/record.ts";
import { CONSUL_NATIVE_PREFIX } from "../../../../shared/core/consul-metadata.ts";
import { type ConsulRegistration, decodeConsulNative } from "./registration.ts";

/** A registry record with its decoded Consul registration. Any replica may own the record. */
export interface ConsulServiceRecord {
  readonly record: InstanceRecord;
  readonly registration: ConsulRegistration;
}

type Key = "id" | "check" | "machine" | "node";

export class ConsulServiceIndex {
  /** Each record's `native` field (the encoded Consul registration) at the time when the record was indexed. */
  readonly #natives = new Map<InstanceRecord, string>();
  readonly #byKey = new Map<string, Set<InstanceRecord>>();

  get records(): Iterable<InstanceRecord> {
    return this.#natives.keys();
  }

  update(record: InstanceRecord): void {
    const { native } = record.instance;
    const former = this.#natives.get(record);
    if (native === former) return;
    this.remove(record);
    if (native?.startsWith(CONSUL_NATIVE_PREFIX) !== true) return;
    this.#natives.set(record, native);
    for (const key of keysOf(native))
      this.#byKey.set(key, (this.#byKey.get(key) ?? new Set()).add(record));
  }

  remove(record: InstanceRecord): void {
    for (const key of keysOf(this.#natives.get(record))) {
      const records = this.#byKey.get(key);
      records?.delete(record);
      if (records?.size === 0) this.#byKey.delete(key);
    }
    this.#natives.delete(record);
  }

  has(record: InstanceRecord): boolean {
    return this.#natives.has(record);
  }

  registrationOf(record: InstanceRecord): ConsulRegistration | undefined {
    return decodeConsulNative(this.#natives.get(record));
  }

  first(by: Key, text: string): ConsulServiceRecord | undefined {
    const [record] = this.#byKey.get(`${by} ${text}`) ?? [];
    const registration = record && this.registrationOf(record);
    return record && registration && { record, registration };
  }

  /**
   * @param by `id`, `check` and `machine` find services of the agent API, and `node` finds services of the catalog API.
   * A machine matches the sender's or the service's address.
   */
  find(by: Key, text: string): ConsulServiceRecord[] {
    return [...(this.#byKey.get(`${by} ${text}`) ?? [])].flatMap((record) => {
      const registration = this.registrationOf(record);
      return registration === undefined ? [] : [{ record, registration }];
    });
  }
}

function keysOf(native: string | undefined): string[] {
  const registration = decodeConsulNative(native);
  if (registration === undefined) return [];
  const { definition, machine, node } = registration;
  if (node !== undefined) return [`node ${node.name}`];
  const machines = [machine, definition.address.value].map((one) => `machine ${one}`);
  return [`id ${definition.id}`, ...machines, ...definition.checks.map(({ id }) => `check ${id}`)];
}
