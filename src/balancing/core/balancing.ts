import { parseDuration } from "../../shared/core/duration-text.ts";
import { quoteUntrusted } from "../../shared/core/text.ts";
import { isPolicyName, POLICY_NAMES, type PolicyName } from "./policy.ts";

/** What a hashing policy identifies clients by: `ip`, `path`, `header:NAME` or `cookie:NAME`. */
export type HashKeySource = string;

/** Where a client stores the name of its session's instance: `cookie:NAME` or `header:NAME`. */
export type SessionField = string;

export interface BalancingConfig {
  readonly policy: PolicyName;
  /** The part of a request that `source_hash` hashes. Default: `ip`. */
  readonly hashOn?: HashKeySource;
  /** The load limit for `source_hash`: see `LoadLimitOptions`. Default: no limit. */
  readonly maxLoad?: number;
  /** Enables sticky sessions: a client stays with the first instance that responded. Default: no sessions. */
  readonly session?: SessionField;
  /** How long clients with a sticky session keep using a draining instance. Default: 0. */
  readonly sessionDrainMs?: number;
}

export interface BalancingParseError {
  /** The name of the invalid parameter; `""` if the error is not in a known parameter. */
  readonly parameter: string;
  readonly description: string;
}

/** Matches a header or cookie name (RFC 9110, 5.6.2), except for characters that separate parameters. */
const FIELD = /^(header|cookie):[!#$%'*+\-.^_`|~0-9A-Za-z]{1,64}$/;

export const MAX_BALANCING_CHARACTERS = 256;

/** Longer than most sessions last, and short enough for a timer. */
const MAX_SESSION_DRAIN_MS = 24 * 3_600_000;

type Parameter = (value: string) => Partial<BalancingConfig> | string;

const PARAMETERS: Readonly<Record<string, Parameter>> = {
  hashOn: (value) =>
    isHashKeySource(value) ? { hashOn: value } : "is not ip, path, header:NAME or cookie:NAME",
  maxLoad: (value) => {
    const maxLoad = /^\d{1,2}(\.\d{1,3})?$/.test(value) ? Number(value) : 0;
    return maxLoad > 1 ? { maxLoad } : "is not a number above 1, such as 1.25";
  },
  session: (value) =>
    FIELD.test(value) ? { session: value } : "is not cookie:NAME or header:NAME",
  sessionDrain: (value) => {
    const sessionDrainMs = Math.round(parseDuration(value) ?? Number.NaN);
    return sessionDrainMs <= MAX_SESSION_DRAIN_MS
      ? { sessionDrainMs }
      : "is not a time up to 24h; write 30s, 10m or 1h";
  },
};

/** The parameter names, in the order in which they are written. */
export const BALANCING_PARAMETERS = Object.keys(PARAMETERS);

export function isHashKeySource(text: string): boolean {
  return text === "ip" || text === "path" || FIELD.test(text);
}

/**
 * Parses `POLICY` or `POLICY?PARAMETER=VALUE&...`, for example `adaptive?session=cookie:cart&sessionDrain=10m`. Using a
 * single string lets an older program detect parameters that it does not support.
 */
export function parseBalancing(text: string): BalancingConfig | BalancingParseError {
  const [policy = "", query] = text.split("?", 2);
  if (!isPolicyName(policy)) {
    const what = policy === "" ? "is missing its policy" : `${quoteUntrusted(policy)} is unknown`;
    return { parameter: "", description: `${what}; use one of ${POLICY_NAMES.join(", ")}` };
  }
  let balancing: BalancingConfig = { policy };
  for (const pair of query?.split("&") ?? []) {
    const equals = pair.indexOf("=");
    const parameter = pair.slice(0, Math.max(0, equals));
    const value = pair.slice(equals + 1);
    const read = Object.hasOwn(PARAMETERS, parameter) ? PARAMETERS[parameter]?.(value) : undefined;
    if (read === undefined) return unknownParameter(pair);
    if (typeof read === "string")
      return { parameter, description: `${quoteUntrusted(value)} ${read}` };
    balancing = { ...balancing, ...read };
  }
  return uselessParameter(balancing) ?? balancing;
}

function uselessParameter(balancing: BalancingConfig): BalancingParseError | undefined {
  const { policy, hashOn, maxLoad, session, sessionDrainMs } = balancing;
  if (policy !== "source_hash" && (hashOn ?? maxLoad) !== undefined) {
    const parameter = hashOn === undefined ? "maxLoad" : "hashOn";
    return { parameter, description: `has no meaning for ${policy}; use source_hash` };
  }
  if (sessionDrainMs === undefined || session !== undefined) return undefined;
  return { parameter: "sessionDrain", description: "needs session, for example cookie:cart" };
}

export function isValidBalancing(text: string): boolean {
  return "policy" in parseBalancing(text);
}

export function policyNameIn(text: string): string {
  return text.split("?", 1)[0] ?? "";
}

function unknownParameter(pair: string): BalancingParseError {
  const known = BALANCING_PARAMETERS.join(", ");
  return { parameter: "", description: `${quoteUntrusted(pair)} is no parameter; use ${known}` };
}
