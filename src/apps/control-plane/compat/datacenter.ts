import { RepeatedLogFilter } from "../../../shared/core/repeated-messages.ts";
import { quoteUntrusted } from "../../../shared/core/text.ts";
import type { Log } from "../../../shared/log/log.ts";
import type { Clock } from "../../../shared/timing/clock.ts";

/** Consul's default datacenter name. */
export const DEFAULT_DATACENTER = "dc1";

/** The Consul datacenter that this mesh stands for. Local instances must not answer a query for another site. */
export class OwnDatacenter {
  /** The name that responses show. */
  readonly name: string;
  readonly #names: readonly string[];
  readonly #clock: Clock;
  readonly #log: Log;
  readonly #repeats = new RepeatedLogFilter();

  /** @param names in lower case */
  constructor(names: readonly string[], clock: Clock, log: Log) {
    this.name = names[0] ?? DEFAULT_DATACENTER;
    this.#names = names;
    this.#clock = clock;
    this.#log = log;
  }

  /**
   * Also logs a refusal, because a DNS response cannot give the reason.
   * @param asked `""` if the client names no datacenter
   * @returns `undefined` if this mesh may answer
   */
  whyRefused(asked: string): string | undefined {
    if (asked === "" || this.#names.includes(asked.toLowerCase())) return undefined;
    const why = `${quoteUntrusted(asked)} is not this mesh's datacenter (${this.#names.join(", ")}), and Weir forwards no queries; if that name means this site, add it to the server's --datacenter`;
    if (this.#repeats.isDue("refusal", this.#clock.nowMs())) this.#log.warn({}, why);
    return why;
  }
}
