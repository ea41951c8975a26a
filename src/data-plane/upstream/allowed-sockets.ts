import type { Address } from "../../core/model/instance.ts";

/** Segments that lead elsewhere than the path seems to. */
const DETOUR = /\/(\.{0,2})(\/|$)/;

/**
 * The unix sockets that requests may go to. Registrations come from other machines, too: without this list, one of them
 * could send this machine's clients to any socket here, such as a container engine's.
 */
export class AllowedSockets {
  readonly #paths: Set<string>;
  readonly #folders: readonly string[];
  /** The machine whose loopback addresses requests may go to; `""` when it is unknown. */
  readonly machine: string;

  /** @param settings paths of sockets, and folders that end in a slash */
  constructor(settings: readonly string[] = [], machine = "") {
    this.machine = machine;
    this.#paths = new Set(settings);
    this.#folders = settings.filter((path) => path.endsWith("/"));
  }

  /** Allows the socket of an instance that this process registers itself. @returns whether that is news */
  add({ kind, value }: Address): boolean {
    if (kind !== "unix" || this.#paths.has(value)) return false;
    this.#paths.add(value);
    return true;
  }

  /** Every address that is no unix socket is allowed. */
  allows({ kind, value }: Address): boolean {
    if (kind !== "unix" || this.#paths.has(value)) return true;
    return this.#folders.some((folder) => value.startsWith(folder)) && !DETOUR.test(value);
  }
}
