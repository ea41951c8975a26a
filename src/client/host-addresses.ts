import type { ServiceKey } from "../shared/core/names.ts";
import type { NameResolver } from "../shared/network/name-resolver.ts";
import type { Clock } from "../shared/timing/clock.ts";

/** The interval between DNS lookups. gRPC clients use the same interval. */
const LOOK_UP_EVERY_MS = 30_000;

/** Selects which addresses of a DNS result to use. Resolvers return addresses in any order. */
export type AddressSelection = (
  found: readonly string[],
  former: readonly string[],
) => readonly string[];

export const selectAllAddresses: AddressSelection = (found) => found.toSorted();

/** Selects a single address, and keeps it for as long as DNS returns it. */
export const selectOneAddress: AddressSelection = (found, former) =>
  former.some((address) => found.includes(address)) ? former : found.slice(0, 1);

/** Periodically resolves instances' host names for consumers that need IPs. A failed lookup keeps the last result. */
export class HostAddresses {
  readonly #clock: Clock;
  readonly #resolver: NameResolver | undefined;
  readonly #select: AddressSelection;
  readonly #changed: (service: ServiceKey) => void;
  /** The addresses of each host name that was looked up; `undefined` if it did not resolve. */
  readonly #addresses = new Map<string, readonly string[] | undefined>();
  readonly #users = new Map<string, Set<ServiceKey>>();
  readonly #timers = new Map<string, () => void>();
  readonly #names = new Map<ServiceKey, ReadonlySet<string>>();

  /** @param changed called when one of a service's host names gets its first result, or its addresses change */
  constructor(
    clock: Clock,
    resolver: NameResolver | undefined,
    select: AddressSelection,
    changed: (service: ServiceKey) => void,
  ) {
    this.#clock = clock;
    this.#resolver = resolver;
    this.#select = select;
    this.#changed = changed;
  }

  /**
   * Sets the host names to resolve for a service, replacing its previous names.
   * @returns the known addresses by name; a name is missing until its first lookup completes
   */
  use(
    service: ServiceKey,
    names: readonly string[],
  ): ReadonlyMap<string, readonly string[] | undefined> {
    const before = this.#names.get(service) ?? NONE;
    if (names.length === 0 && before.size === 0) return this.#addresses;
    const now = new Set(names);
    if (now.size > 0) this.#names.set(service, now);
    else this.#names.delete(service);
    for (const name of before) if (!now.has(name)) this.#drop(name, service);
    for (const name of now) if (!before.has(name)) this.#add(name, service);
    return this.#addresses;
  }

  /** Returns the known addresses of a host name that some service uses. */
  of(name: string): readonly string[] | undefined {
    return this.#addresses.get(name);
  }

  stop(): void {
    for (const service of this.#names.keys()) this.use(service, []);
  }

  #add(name: string, service: ServiceKey): void {
    const users = this.#users.get(name);
    if (users !== undefined) {
      users.add(service);
      return;
    }
    this.#users.set(name, new Set([service]));
    void this.#lookUp(name);
  }

  #drop(name: string, service: ServiceKey): void {
    const users = this.#users.get(name);
    users?.delete(service);
    if (users?.size !== 0) return;
    this.#users.delete(name);
    this.#addresses.delete(name);
    this.#timers.get(name)?.();
    this.#timers.delete(name);
  }

  async #lookUp(name: string): Promise<void> {
    const found = await this.#resolver?.addresses(name).catch(() => undefined);
    const users = this.#users.get(name);
    if (users === undefined) return;
    this.#timers.get(name)?.();
    this.#timers.set(
      name,
      this.#clock.after(LOOK_UP_EVERY_MS, () => void this.#lookUp(name)),
    );
    const before = this.#addresses.get(name);
    const isFirst = !this.#addresses.has(name);
    const now = found === undefined ? before : this.#select(found, before ?? []);
    this.#addresses.set(name, now);
    if (!isFirst && String(now) === String(before)) return;
    for (const service of [...users]) this.#changed(service);
  }
}

const NONE: ReadonlySet<string> = new Set();
