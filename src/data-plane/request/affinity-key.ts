import type { HashOn } from "../../core/balancing/balancing.ts";
import { hash32 } from "../../core/model/hash.ts";
import { isThisMachine } from "../../core/model/loopback.ts";
import type { Random } from "../../core/model/random.ts";
import { fieldOf } from "../../core/routing/request-match.ts";
import { withoutQuery } from "../../core/routing/request-target.ts";
import type { Exchange } from "../../ports/exchange.ts";
import { clientAddressOf, type TrustedProxies } from "./client-address.ts";

interface KeySources {
  readonly random: Random;
  readonly trustedProxies: TrustedProxies;
}

/** The keys by which hashing policies and sticky splits recognise a client. */
export class AffinityKeys {
  /** Stands for local callers, whose loopback address is the same on every machine. */
  machineAddress = "127.0.0.1";
  readonly #sources: KeySources;

  constructor(sources: KeySources) {
    this.#sources = sources;
  }

  /** @returns `""` for a request without the header, cookie or path */
  keyOf(exchange: Exchange, hashOn: HashOn = "ip"): string {
    if (hashOn === "path") return withoutQuery(exchange.path);
    if (hashOn !== "ip") return fieldOf(exchange, hashOn);
    const client = clientAddressOf(exchange, this.#sources.trustedProxies);
    return client === "" || isThisMachine(client) ? this.machineAddress : client;
  }

  /** A request without a key gets a random hash, which spreads such requests by weight. */
  hashOf(exchange: Exchange, hashOn: HashOn | undefined): number {
    const key = this.keyOf(exchange, hashOn);
    return key === "" ? Math.floor(this.#sources.random() * 2 ** 32) : hash32(key);
  }
}
