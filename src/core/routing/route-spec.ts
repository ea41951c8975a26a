import type { AccessFilters, CommonFilters, FilterSpecs } from "./filter-spec.ts";

/** The documents that say how a service's requests are routed, as they are stored. docs/tasks/routes.md describes the fields. */

export const ROUTE_KIND = "Route";
/** In a service's record, a Route with filters has this kind, and `Route` is its form for earlier releases. */
export const FILTERED_ROUTE_KIND = "FilteredRoute";
/** Likewise for a Route that needs the capability `route-guards`. The other two kinds are then its forms for earlier releases. */
export const GUARDED_ROUTE_KIND = "GuardedRoute";
export const ROLLOUT_KIND = "Rollout";

/** Stands for the requests that no rule matches. */
export const DEFAULT_RULE = "default";

/** An instance has these if its metadata has all of them. A label that it lacks counts as `""`. */
export type Labels = Readonly<Record<string, string>>;

/** Exactly one field is set. */
export interface TextSpec {
  readonly exact?: string | undefined;
  readonly prefix?: string | undefined;
  readonly regex?: string | undefined;
  readonly present?: boolean | undefined;
}

/** All of its conditions must hold. */
export interface MatchSpec {
  readonly host?: string | undefined;
  readonly path?: TextSpec | undefined;
  readonly grpc?: { readonly service: string; readonly method?: string | undefined } | undefined;
  readonly method?: string | undefined;
  readonly headers?: Readonly<Record<string, string | TextSpec>> | undefined;
  readonly query?: Readonly<Record<string, string | TextSpec>> | undefined;
  readonly caller?: string | undefined;
}

export interface BackendSpec {
  /** `orders` or `shop/orders`. Default: the service of the document. */
  readonly service?: string | undefined;
  readonly subset?: Labels | undefined;
  /** The name of the instances' port. Default: as in the caller's settings. */
  readonly port?: string | undefined;
  /** In place of instances: its share gets a response with this status. */
  readonly status?: number | undefined;
  /** Default: 1. */
  readonly weight?: number | undefined;
}

export interface SplitSpec {
  readonly backends?: readonly BackendSpec[] | undefined;
  /** `ip`, `path`, `header:NAME` or `cookie:NAME`. */
  readonly sticky?: string | undefined;
  readonly whenEmpty?: "redistribute" | "fail" | undefined;
}

export interface HeaderSpec {
  readonly set?: Labels | undefined;
  readonly add?: Labels | undefined;
  readonly remove?: readonly string[] | undefined;
}

export interface RewriteSpec {
  readonly host?: string | undefined;
  /** Replaces the whole path. `$1` to `$9` are the groups of the regular expression that matched. */
  readonly path?: string | undefined;
  /** Replaces the prefix that matched. */
  readonly prefix?: string | undefined;
}

export interface RedirectSpec extends RewriteSpec {
  readonly scheme?: string | undefined;
  readonly port?: number | undefined;
  readonly status?: number | undefined;
}

export interface RetrySpec {
  /** Beyond the first. */
  readonly attempts: number;
  /** Statuses of responses that are retried too. */
  readonly on?: readonly number[] | undefined;
}

export interface FaultSpec {
  readonly delay?: { readonly duration: string; readonly percent?: number | undefined } | undefined;
  readonly abort?: { readonly status: number; readonly percent?: number | undefined } | undefined;
}

export interface MirrorSpec extends Omit<BackendSpec, "weight" | "status"> {
  readonly percent?: number | undefined;
}

export interface RuleSpec extends SplitSpec, FilterSpecs {
  readonly name?: string | undefined;
  /** Any of them selects the rule. Default: every request. */
  readonly matches?: readonly MatchSpec[] | undefined;
  readonly timeout?: string | undefined;
  readonly attemptTimeout?: string | undefined;
  readonly retries?: RetrySpec | undefined;
  readonly requestHeaders?: HeaderSpec | undefined;
  readonly responseHeaders?: HeaderSpec | undefined;
  readonly rewrite?: RewriteSpec | undefined;
  readonly redirect?: RedirectSpec | undefined;
  readonly mirror?: MirrorSpec | undefined;
  readonly fault?: FaultSpec | undefined;
}

/** Selects requests by their URL alone. */
export type LocationSpec = Pick<MatchSpec, "host" | "path">;

/** Protects hosts or paths, whichever rule routes their requests. */
export interface GuardSpec extends AccessFilters {
  readonly name?: string | undefined;
  /** Default: every request. */
  readonly matches?: readonly LocationSpec[] | undefined;
  readonly except?: readonly LocationSpec[] | undefined;
}

/** Replaces the body of errors that a gateway generates. */
export interface ErrorPageSpec {
  /** Default: every error status. */
  readonly statuses?: readonly number[] | undefined;
  /** Default: every request. */
  readonly matches?: readonly LocationSpec[] | undefined;
  readonly body: string;
  readonly contentType?: string | undefined;
}

/** Its own `backends` are subsets of the service, and take every request for which no rule names others. */
export interface RouteSpec extends SplitSpec, CommonFilters {
  /** For all rules, before their own changes. */
  readonly requestHeaders?: HeaderSpec | undefined;
  /** Likewise, and for the caller's own errors. */
  readonly responseHeaders?: HeaderSpec | undefined;
  /** Services get no repeated slashes in a path that is normalised. */
  readonly mergeSlashes?: boolean | undefined;
  readonly rules?: readonly RuleSpec[] | undefined;
  /** A request must pass every guard that matches it. */
  readonly guards?: readonly GuardSpec[] | undefined;
  /** The first page that fits applies. */
  readonly errorPages?: readonly ErrorPageSpec[] | undefined;
  /** The program that writes the document, and replaces or deletes it. */
  readonly managedBy?: string | undefined;
}

/** The part of a rollout that routes requests. */
export interface RolloutTraffic {
  /** The new version. */
  readonly to: Labels;
  /** Its share. Left out when the rollout is over. */
  readonly percent?: number | undefined;
  /** Versions that were replaced or rolled back. */
  readonly retired?: readonly Labels[] | undefined;
  /** With `changedAtMs` (milliseconds since 1970), it tells a process that starts later how long sessions may still stay. */
  readonly state?: string | undefined;
  readonly changedAtMs?: number | undefined;
  readonly sticky?: string | undefined;
}

/** What turns a document's text into values; core has no parsers of its own for these. */
export interface SpecReaders {
  /** For an expression that must match a whole text. */
  readonly regExp: (source: string) => RegExp;
  readonly durationMs: (text: string) => number;
}

/** `rule-1` for the first rule, unless it has a name. */
export function ruleName({ name }: RuleSpec, index: number): string {
  return name ?? `rule-${index + 1}`;
}

/** `guard-1` for the first guard, unless it has a name. */
export function guardName({ name }: GuardSpec, index: number): string {
  return name ?? `guard-${index + 1}`;
}
