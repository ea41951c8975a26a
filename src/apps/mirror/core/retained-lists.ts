import type { Endpoint } from "../../../shared/core/endpoint.ts";
import { endpointAddressKeys, instanceAddressKey, type StoredEntries } from "./mirrored-service.ts";
import type { EntryFormat } from "./stored-instance.ts";

/** Tracks the addresses of clients that ignore an empty list, and keep calling their last instances. */
export class RetainedLists {
  /** The last non-empty list for each port name, because a client sees only the ports of its own scheme. */
  readonly #lists = new Map<string, ReadonlySet<string>>();

  update(format: EntryFormat, entries: StoredEntries): void {
    if (!format.isEmptyListIgnored) return;
    const ports = [...entries.values()].flatMap((value) => {
      const entry = format.read(value);
      return entry?.ports?.map((port) => ({ ...port, host: entry.host })) ?? [];
    });
    for (const [name, same] of Map.groupBy(ports, (port) => port.name))
      this.#lists.set(name, new Set(same.map(instanceAddressKey)));
  }

  has(endpoint: Endpoint): boolean {
    const keys = endpointAddressKeys(endpoint);
    return [...this.#lists.values()].some((list) => keys.some((key) => list.has(key)));
  }
}
