import type { HashKeySource } from "../../balancing/core/balancing.ts";
import { headerOrCookieValue } from "../../routing/core/request-match.ts";
import { withoutQuery } from "../../routing/core/request-target.ts";
import { hash32 } from "../../shared/core/hash.ts";
import { isThisMachine } from "../../shared/core/loopback.ts";
import type { Random } from "../../shared/core/random.ts";
import type { Exchange } from "../exchange.ts";
import { clientAddressOf, type TrustedProxies } from "./client-address.ts";

interface KeySources {
  readonly random: Random;
  readonly trustedProxies: TrustedProxies;
}

/** Computes the keys by which hashing policies and sticky splits recognise a client. */
export class AffinityKeys {
  /** The key for local callers. It replaces their loopback address, which is the same on every machine. */
  machineAddress = "127.0.0.1";
  readonly #sources: KeySources;

  constructor(sources: KeySources) {
    this.#sources = sources;
  }

  /** @returns `""` for a request without the header, cookie or path */
  keyOf(exchange: Exchange, hashOn: HashKeySource = "ip"): string {
    if (hashOn !== "ip") return affinityKeyInRequest(exchange, hashOn);
    const client = clientAddressOf(exchange, this.#sources.trustedProxies);
    return client === "" || isThisMachine(client) ? this.machineAddress : client;
  }

  hashOf(exchange: Exchange, hashOn: HashKeySource | undefined): number {
    return hashOfKey(this.keyOf(exchange, hashOn), this.#sources.random);
  }
}

/** @param field `path`, `header:NAME` or `cookie:NAME`. @returns `""` if the request lacks it */
export function affinityKeyInRequest(
  request: Pick<Exchange, "header" | "path">,
  field: string,
): string {
  return field === "path" ? withoutQuery(request.path) : headerOrCookieValue(request, field);
}

/** An empty key gets a random hash, which spreads such requests by weight. */
export function hashOfKey(key: string, random: Random): number {
  return key === "" ? Math.floor(random() * 2 ** 32) : hash32(key);
}
