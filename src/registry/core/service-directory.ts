import { type ServiceKey, serviceKey } from "../../shared/core/names.ts";
import { SortedMap } from "../../shared/core/sorted-keys.ts";
import { type InstanceRecord, type RegisteredService, ServiceEntry } from "./record.ts";

/** Bounds the memory used by short-lived service names, such as those of preview deployments. */
const MAX_EMPTY_SERVICES = 10_000;

/** The registered services, by key, and by namespace and name for lookups that would otherwise build a key. */
export class ServiceDirectory {
  readonly byKey = new SortedMap<ServiceKey, RegisteredService>();
  readonly #byName = new Map<string, Map<string, RegisteredService>>();

  find(namespace: string, name: string): RegisteredService | undefined {
    return this.#byName.get(namespace)?.get(name);
  }

  add(key: ServiceKey, namespace: string, name: string): RegisteredService {
    const service = new ServiceEntry<InstanceRecord>(key, namespace, name);
    this.byKey.set(key, service);
    this.#byName.getOrInsertComputed(namespace, () => new Map()).set(name, service);
    return service;
  }

  findOrAdd(namespace: string, name: string): RegisteredService {
    return this.find(namespace, name) ?? this.add(serviceKey(namespace, name), namespace, name);
  }

  /** Resets the age of an empty service. A service that is still being called is an outage, and must not be forgotten. */
  called(namespace: string, name: string): void {
    this.findOrAdd(namespace, name).emptySinceMs = 0;
  }

  /**
   * Forgets old empty services. Call periodically: a service ages from the first call that finds it empty.
   * @param retentionMs how long a service is reported as empty instead of unknown
   * @returns the forgotten services
   */
  forgetOld(nowMs: number, retentionMs: number): RegisteredService[] {
    const empty = [...this.byKey.values()].filter(({ records }) => records.size === 0);
    const surplus = empty.length - MAX_EMPTY_SERVICES;
    for (const service of empty) service.emptySinceMs ||= nowMs;
    const old = empty.filter(
      ({ emptySinceMs }, i) => nowMs - emptySinceMs > retentionMs || i < surplus,
    );
    for (const service of old) this.#forget(service);
    return old;
  }

  #forget({ key, namespace, name }: RegisteredService): void {
    this.byKey.delete(key);
    const siblings = this.#byName.get(namespace);
    siblings?.delete(name);
    if (siblings?.size === 0) this.#byName.delete(namespace);
  }
}
