import type { ServiceKey } from "../core/model/names.ts";
import type { Clock } from "../ports/clock.ts";
import type { NameResolver } from "../ports/name-resolver.ts";

/** As often as gRPC clients look names up by themselves. */
const LOOK_UP_EVERY_MS = 30_000;

/** Picks from the addresses that a lookup found. Resolvers return them in any order. */
export type Selection = (found: readonly string[], former: readonly string[]) => readonly string[];

export const ALL_ADDRESSES: Selection = (found) => found.toSorted();

/** The same one for as long as it is listed. */
export const ONE_ADDRESS: Selection = (found, former) =>
  former.some((address) => found.includes(address)) ? former : found.slice(0, 1);

/** Follows the host names of instances for consumers that take addresses only. A name that fails to resolve keeps its last ones. */
export class HostAddresses {
  readonly #clock: Clock;
  readonly #resolver: NameResolver | undefined;
  readonly #select: Selection;
  readonly #changed: (service: ServiceKey) => void;
  /** Names that were looked up; `undefined` for one that has no address. */
  readonly #addresses = new Map<string, readonly string[] | undefined>();
  readonly #users = new Map<string, Set<ServiceKey>>();
  readonly #timers = new Map<string, () => void>();
  readonly #names = new Map<ServiceKey, ReadonlySet<string>>();

  /** @param changed called when a name of the service has its first answer, or another address */
  constructor(
    clock: Clock,
    resolver: NameResolver | undefined,
    select: Selection,
    changed: (service: ServiceKey) => void,
  ) {
    this.#clock = clock;
    this.#resolver = resolver;
    this.#select = select;
    this.#changed = changed;
  }

  /**
   * The names that instances of a service have now; others of it are no longer looked up.
   * @returns the addresses that are known; a name is missing until its first answer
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
