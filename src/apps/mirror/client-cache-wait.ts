import type { Log } from "../../shared/log/log.ts";
import { type EntryFormat, WATCHING_CLIENT_MS } from "./core/stored-instance.ts";

/** A default wait must end before the shortest default drain deadline, which is the library's 10 s. */
const MAX_DEFAULT_MS = 7_000;

/** Decides how long a drain waits for the caches of the external registry's clients. */
export class ClientCacheWait {
  readonly #givenMs: number | undefined;
  readonly #log: Log;
  readonly #reported = new Set<EntryFormat>();

  /** @param givenMs the value of `--client-cache` */
  constructor(givenMs: number | undefined, log: Log) {
    this.#givenMs = givenMs;
    this.#log = log;
  }

  /** Returns the wait, and warns once for each format whose clients cache for longer than the default wait. */
  msFor(format: EntryFormat): number {
    if (this.#givenMs !== undefined) return this.#givenMs;
    if (format.clientCacheMs <= MAX_DEFAULT_MS) return format.clientCacheMs;
    if (!this.#reported.has(format))
      this.#log.warn(
        { format: format.name },
        `${format.name} clients cache their lists, and may still call an instance after its drain is SAFE; set --client-cache ${format.clientCacheMs / 1_000}s, and raise weir drain --deadline, weir agent --drain-deadline and the timeout of the library's close() above that time`,
      );
    this.#reported.add(format);
    return WATCHING_CLIENT_MS;
  }
}
