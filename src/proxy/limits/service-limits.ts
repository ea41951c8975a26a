import { isIPv6 } from "node:net";
import {
  claimKeyOf,
  type LimitLocation,
  type LimitsSpec,
  type RateSpec,
} from "../../routing/core/limits/limit-spec.ts";
import { type KeyRateBudget, RateLimiter } from "../../routing/core/limits/rate-limiter.ts";
import { withinMatchBudget } from "../../routing/core/match-budget.ts";
import { MatchIndex } from "../../routing/core/match-index.ts";
import { compileMatch, headerOrCookieValue } from "../../routing/core/request-match.ts";
import { withoutQuery } from "../../routing/core/request-target.ts";
import { normalizeMatch } from "../../routing/core/rule-path.ts";
import { limitsSchema } from "../../routing/schema/limits-schema.ts";
import { SPEC_VALUE_PARSERS } from "../../routing/schema/route-schema.ts";
import { subscriberNetwork } from "../../shared/core/ip-address.ts";
import type { ServiceKey } from "../../shared/core/names.ts";
import { normalizePath } from "../../shared/core/normal-path.ts";
import { PUBLIC_REQUEST_HEADER } from "../core/public-request.ts";
import { claimAsHeaderValue, type JwtClaims } from "../core/token-claims.ts";
import type { DirectResponse, Exchange } from "../exchange.ts";

/** The default queue wait: long enough for a slot to free up in a burst, and short compared with a caller's timeout. */
const DEFAULT_WAIT_MS = 500;

export interface ConcurrencySettings {
  readonly max: number;
  readonly queue: number;
  readonly waitMs: number;
}

export interface RequestOriginResolver {
  readonly place: LimitLocation;
  /** Returns the calling service as `NAMESPACE/SERVICE`; `""` if it is unknown. */
  callerOf(exchange: Exchange): string;
  addressOf(exchange: Exchange): string;
}

interface Rate {
  readonly limiter: RateLimiter;
  readonly index: MatchIndex<true> | undefined;
  readonly claim: string | undefined;
}

export class ServiceLimits {
  readonly json: string;
  readonly rates: readonly Rate[];
  readonly concurrency: ConcurrencySettings | undefined;
  /** The number of requests that the concurrency limit rejected. */
  overflowCount: number;
  readonly #service: ServiceKey;

  /** @param former the previous limits, whose unchanged rates keep their tokens and shares */
  constructor(service: ServiceKey, json: string, spec: LimitsSpec, former?: ServiceLimits) {
    this.#service = service;
    this.json = json;
    this.overflowCount = former?.overflowCount ?? 0;
    const textOf = (one: RateSpec): string => JSON.stringify(one);
    const kept = new Map(former?.rates.map((rate) => [textOf(rate.limiter.spec), rate]));
    this.rates = (spec.rates ?? []).map((one) => kept.get(textOf(one)) ?? rateOf(service, one));
    const { max, queue, wait } = spec.concurrency ?? {};
    const waitMs = wait === undefined ? DEFAULT_WAIT_MS : SPEC_VALUE_PARSERS.durationMs(wait);
    this.concurrency = max === undefined ? undefined : { max, queue: queue ?? max, waitMs };
  }

  /**
   * Takes a token from every matching rate limit, or takes none and returns a 429 response.
   * @param target the path with its query, as the service sees it
   * @param claims a verified token's claims. If given, only per-claim limits apply; otherwise only the other limits.
   */
  refusal(
    exchange: Exchange,
    target: string,
    origins: RequestOriginResolver,
    nowMs: number,
    claims?: JwtClaims,
  ): DirectResponse | undefined {
    const asked: { limiter: RateLimiter; allowance: KeyRateBudget; waitMs: number }[] = [];
    for (const rate of this.rates) {
      const { limiter } = rate;
      const key = keyFor(rate, exchange, target, origins, claims);
      if (key === undefined) continue;
      const allowance = limiter.allowanceOf(key);
      asked.push({ limiter, allowance, waitMs: limiter.waitMs(allowance, nowMs) });
    }
    const refusing = asked.filter(({ waitMs }) => waitMs > 0).sort((a, b) => b.waitMs - a.waitMs);
    const [worst] = refusing;
    // Count a rejected request as demand only for the limits that rejected it, so that no other share is wasted.
    for (const { allowance } of worst ? refusing : asked) allowance.count++;
    if (worst === undefined) {
      for (const { limiter, allowance } of asked) limiter.take(allowance, nowMs);
      return undefined;
    }
    worst.limiter.refusedCount++;
    const { name, perSecond, per } = worst.limiter.spec;
    const rate = `${perSecond} requests a second${per ? ` for each ${per}` : ""}`;
    return this.tooManyRequestsResponse(
      exchange,
      name,
      `the limit "${name}" allows ${rate}`,
      worst.waitMs,
    );
  }

  tooManyRequestsResponse(
    { traffic }: Exchange,
    name: string,
    why: string,
    waitMs: number,
  ): DirectResponse {
    const seconds = Math.ceil(waitMs / 1_000);
    const hint = traffic === "grpc" ? [["grpc-retry-pushback-ms", String(waitMs)] as const] : [];
    return {
      status: 429,
      reason: "RL",
      headers: [["retry-after", String(seconds)], ...hint],
      by: `limit:${name}`,
      message: `429: too many requests to ${this.#service}: ${why}. Retry in ${seconds} s, or change the service's Limits.`,
    };
  }
}

/** @returns the limits, or an error message if this release cannot apply the document */
export function readLimits(
  service: ServiceKey,
  json: string,
  former: ServiceLimits | undefined,
): ServiceLimits | string {
  try {
    const { data, error } = limitsSchema.safeParse(JSON.parse(json));
    if (data !== undefined) return new ServiceLimits(service, json, data, former);
    const { path = [], message } = error.issues[0] ?? {};
    return `Limits: ${["spec", ...path].join(".")}: ${message}`.slice(0, 300);
  } catch {
    return "Limits: it is not JSON";
  }
}

function rateOf(service: ServiceKey, spec: RateSpec): Rate {
  const matches = spec.matches?.map((one) =>
    compileMatch(normalizeMatch(one), true as const, service, SPEC_VALUE_PARSERS.regExp),
  );
  return {
    limiter: new RateLimiter(spec),
    index: matches && new MatchIndex(matches),
    claim: claimKeyOf(spec),
  };
}

/** @returns the request's bucket key, or `undefined` if the rate limit does not apply to the request */
function keyFor(
  { limiter, index, claim }: Rate,
  exchange: Exchange,
  target: string,
  origins: RequestOriginResolver,
  claims: JwtClaims | undefined,
): string | undefined {
  const { at = "callers", per } = limiter.spec;
  if (at !== origins.place || (claim === undefined) !== (claims === undefined)) return undefined;
  if (index && !isMatched(index, exchange, target, origins)) return undefined;
  // Include the issuer in the key, because two issuers may give different users the same name.
  if (claim && claims) return `${claimAsHeaderValue(claims, claim)} ${claims["iss"]}`;
  return per ? keyOf(per, exchange, target, origins) : "";
}

/** Matches on the normalised path, so that `//login` cannot bypass a limit. An ambiguous path matches every limit. */
function isMatched(
  index: MatchIndex<true>,
  exchange: Exchange,
  target: string,
  origins: RequestOriginResolver,
): boolean {
  if (exchange.traffic === "tcp") return false;
  const path = withoutQuery(target);
  const normal = normalizePath(path);
  if (normal === undefined) return true;
  const caller = (): string => origins.callerOf(exchange);
  const whole = normal + target.slice(path.length);
  // Padding a request until the budget runs out must not bypass the limit either.
  return withinMatchBudget(() => index.find(exchange, whole, caller) !== undefined) ?? true;
}

function keyOf(
  per: string,
  exchange: Exchange,
  target: string,
  origins: RequestOriginResolver,
): string {
  if (per === "path") return normalizePath(withoutQuery(target)) ?? "";
  if (per === "ip") return addressKey(exchange, origins);
  if (per !== "caller") return headerOrCookieValue(exchange, per);
  return origins.callerOf(exchange) || addressKey(exchange, origins);
}

/** Keys a gateway's IPv6 clients by network. Mesh clients are keyed by address, because many of them share one /64. */
function addressKey(exchange: Exchange, origins: RequestOriginResolver): string {
  const address = origins.addressOf(exchange);
  const isSubscriber =
    address.includes(":") && exchange.header(PUBLIC_REQUEST_HEADER) !== "" && isIPv6(address);
  return isSubscriber ? subscriberNetwork(address) : address;
}
