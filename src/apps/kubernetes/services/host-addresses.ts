import type { NameResolver } from "../../../ports/name-resolver.ts";

/** The addresses of instances that registered by host name. A name that fails to resolve keeps its last addresses. */
export class HostAddresses {
  readonly #resolver: NameResolver | undefined;
  readonly #onChange: () => void;
  readonly #known = new Map<string, readonly string[] | undefined>();
  readonly #pending = new Set<string>();

  constructor(resolver: NameResolver | undefined, onChange: () => void) {
    this.#resolver = resolver;
    this.#onChange = onChange;
  }

  /** Starts a lookup for a new name. @returns `undefined` until one has succeeded. */
  of(host: string): readonly string[] | undefined {
    if (!this.#known.has(host)) {
      this.#known.set(host, undefined);
      void this.#lookUp(host);
    }
    return this.#known.get(host);
  }

  /** Looks up again the names that are in use, and forgets the others. */
  refresh(inUse: ReadonlySet<string>): void {
    for (const host of this.#known.keys()) {
      if (inUse.has(host)) void this.#lookUp(host);
      else this.#known.delete(host);
    }
  }

  async #lookUp(host: string): Promise<void> {
    if (this.#pending.has(host)) return;
    this.#pending.add(host);
    const found = await this.#resolver?.addresses(host).catch(() => undefined);
    this.#pending.delete(host);
    const sorted = found?.toSorted();
    if (sorted === undefined || String(sorted) === String(this.#known.get(host))) return;
    this.#known.set(host, sorted);
    this.#onChange();
  }
}
