import type { Address } from "../../shared/core/instance.ts";

/** Matches empty, `.` and `..` path segments, which could escape an allowed directory. */
const DETOUR = /\/(\.{0,2})(\/|$)/;

/**
 * The allowlist of Unix sockets that requests may use. Without it, a registration from another machine could direct
 * local clients to any local socket, such as a container engine's.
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

  /** Allows the socket of an instance that this process registers. @returns whether the socket was newly added */
  add({ kind, value }: Address): boolean {
    if (kind !== "unix" || this.#paths.has(value)) return false;
    this.#paths.add(value);
    return true;
  }

  /** Addresses other than Unix sockets are always allowed. */
  allows({ kind, value }: Address): boolean {
    if (kind !== "unix" || this.#paths.has(value)) return true;
    return this.#folders.some((folder) => value.startsWith(folder)) && !DETOUR.test(value);
  }
}
