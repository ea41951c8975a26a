import type {
  BackendSpec,
  HeaderSpec,
  RedirectSpec,
  RuleSpec,
} from "../../../../routing/core/route-spec.ts";
import { namedValuesToRecord, omitUndefinedFields, toWeirMatch } from "./matches.ts";
import { toDnsLabel } from "./names.ts";
import {
  type ClusterResources,
  type ConditionProblem,
  type GatewayApiFilter,
  type GatewayApiRoute,
  type HeaderFilter,
  type MirrorFilter,
  type ObjectReference,
  type RouteRule,
  type UrlFilter,
  unknownFields,
  unsupportedValue,
} from "./objects.ts";
import { type ResolvedBackend, resolveBackend } from "./references.ts";

/** @returns why Weir would reject the rule, or `undefined` if the rule is valid */
export type RuleCheck = (rule: RuleSpec) => string | undefined;

/** A Gateway API route translated to Weir rules, independent of its parents. */
export interface TranslatedRoute {
  readonly route: GatewayApiRoute;
  /** The translated rules. Their matches have no host yet. */
  readonly rules: readonly RuleSpec[];
  readonly services: ReadonlySet<string>;
  readonly unresolved: ConditionProblem | undefined;
  /** Set if no rule is valid. */
  readonly refusal: ConditionProblem | undefined;
  /** Set if only some of the rules are invalid. */
  readonly dropped: ConditionProblem | undefined;
}

const RULE_FIELDS = ["name", "matches", "filters", "backendRefs", "timeouts"];

/** Requests that match an unsupported rule fail. Otherwise a broader rule would serve them without the filters. */
export function translateRoute(
  cluster: ClusterResources,
  route: GatewayApiRoute,
  check: RuleCheck,
): TranslatedRoute {
  const references = new References(cluster, route);
  const given = route.spec.rules ?? [];
  const faults: string[] = [];
  const rules = given.flatMap((rule, i) => {
    const name = `${toDnsLabel(route.metadata.name, 36)}-${rule.name ? toDnsLabel(rule.name, 20) : i + 1}`;
    const matches = rule.matches?.length ? rule.matches.map(toWeirMatch) : [{}];
    const spec = { name, matches, ...handlingOf(rule, references) };
    const fault = whyUnsupported(rule) ?? check(spec);
    if (fault === undefined) return spec;
    faults.push(`${i + 1}: ${fault}`);
    const valid = matches.filter((match) => check({ matches: [match] }) === undefined);
    return valid.length === 0 ? [] : { name, matches: valid, backends: [references.failing] };
  });
  const isWhole = faults.length === given.length;
  // The specification requires the "Dropped Rule" prefix for partially invalid routes.
  const text = faults.map((fault) => `${isWhole ? "rule" : "Dropped Rule"} ${fault}`).join("; ");
  const problem = text === "" ? undefined : unsupportedValue(text);
  return {
    route,
    rules,
    services: references.services,
    unresolved: references.unresolved,
    refusal: isWhole ? problem : undefined,
    dropped: isWhole ? undefined : problem,
  };
}

class References {
  readonly services = new Set<string>();
  /** The first reference that could not be resolved. */
  unresolved: ConditionProblem | undefined;
  /** The response that replaces an invalid backend. gRPC maps 503 to UNAVAILABLE. */
  readonly failing: BackendSpec;
  /** The response for a rule without backends. gRPC maps 404 to UNIMPLEMENTED. */
  readonly missing: BackendSpec;
  readonly #resolve: (reference: ObjectReference) => ResolvedBackend | ConditionProblem;

  constructor(cluster: ClusterResources, route: GatewayApiRoute) {
    const isGrpc = route.kind === "GRPCRoute";
    this.failing = { status: isGrpc ? 503 : 500 };
    this.missing = { status: isGrpc ? 404 : 500 };
    this.#resolve = (reference) => resolveBackend(cluster, route, reference);
  }

  backend(reference: ObjectReference): ResolvedBackend | undefined {
    const found = this.#resolve(reference);
    if ("reason" in found) this.unresolved ??= found;
    else this.services.add(found.service);
    return "reason" in found ? undefined : found;
  }
}

const FILTERS = [
  ...["RequestHeaderModifier", "ResponseHeaderModifier", "RequestMirror"],
  ...["RequestRedirect", "URLRewrite", "CORS", "ExtensionRef"],
];

function whyUnsupported(rule: RouteRule): string | undefined {
  const { filters = [], backendRefs = [] } = rule;
  const [field] = unknownFields(rule, RULE_FIELDS);
  if (field !== undefined) return `${field} is not supported`;
  const other = filters.find(({ type }) => !FILTERS.includes(type));
  if (other !== undefined) return `the filter ${other.type} is not supported`;
  if (filters.filter((one) => one.requestMirror).length > 1) return "only one mirror is supported";
  if (backendRefs.some((one) => one.filters?.length))
    return "filters of a backend are not supported";
  return undefined;
}

function handlingOf(rule: RouteRule, references: References): RuleSpec {
  const filters: Omit<GatewayApiFilter, "type"> = Object.assign({}, ...(rule.filters ?? []));
  const { requestRedirect, urlRewrite, requestMirror, extensionRef } = filters;
  const backends = (rule.backendRefs ?? [])
    .map((one) => ({ ...(references.backend(one) ?? references.failing), weight: one.weight ?? 1 }))
    .filter(({ weight }) => weight > 0);
  if (extensionRef !== undefined) {
    const message = `the filter ${extensionRef.kind} ${extensionRef.name} is unknown: Weir has no extensions`;
    references.unresolved ??= { reason: "InvalidKind", message };
    return { backends: [references.failing] };
  }
  const responseHeaders = headersOf(filters.responseHeaderModifier);
  const mirror = requestMirror && mirrorOf(requestMirror, references);
  const cors = filters.cors && { allowOrigins: [], ...filters.cors };
  if (requestRedirect !== undefined)
    return omitUndefinedFields({ redirect: urlOf(requestRedirect), responseHeaders, mirror, cors });
  return omitUndefinedFields({
    backends: backends.length > 0 ? backends : [references.missing],
    requestHeaders: headersOf(filters.requestHeaderModifier),
    rewrite: urlRewrite && urlOf(urlRewrite),
    timeout: durationOf(rule.timeouts?.request),
    attemptTimeout: durationOf(rule.timeouts?.backendRequest),
    responseHeaders,
    mirror,
    cors,
  });
}

function headersOf(filter: HeaderFilter | undefined): HeaderSpec | undefined {
  if (filter === undefined) return undefined;
  const [set, add] = [filter.set, filter.add].map((entries) =>
    namedValuesToRecord(
      entries,
      (name) => name.toLowerCase(),
      ({ value }) => value,
    ),
  );
  return omitUndefinedFields({ set, add, remove: filter.remove });
}

function urlOf({
  hostname: host,
  path,
  scheme,
  port,
  statusCode: status,
}: UrlFilter): RedirectSpec {
  const prefix = path?.replacePrefixMatch === "" ? "/" : path?.replacePrefixMatch;
  return omitUndefinedFields({ scheme, host, port, path: path?.replaceFullPath, prefix, status });
}

function mirrorOf({ backendRef, percent, fraction }: MirrorFilter, references: References) {
  const backend = references.backend(backendRef);
  const share = fraction && (100 * fraction.numerator) / (fraction.denominator ?? 100);
  return backend && omitUndefinedFields({ ...backend, percent: percent ?? share });
}

const UNITS_MS: Readonly<Record<string, number>> = { ms: 1, s: 1_000, m: 60_000, h: 3_600_000 };

/** Converts a GEP-2257 duration. Zero means no timeout, and maps to Weir's longest timeout. */
function durationOf(text: string | undefined): string | undefined {
  if (text === undefined) return undefined;
  const parts = [...text.matchAll(/(\d+)(ms|s|m|h)/g)];
  const ms = parts.reduce(
    (sum, [, count, unit = ""]) => sum + Number(count) * (UNITS_MS[unit] ?? 0),
    0,
  );
  return ms === 0 ? "24h" : `${ms}ms`;
}
