import type { MatchSpec, TextSpec } from "../../../../core/routing/route-spec.ts";
import type { NamedValue, RouteMatch } from "./objects.ts";

/** A match of an HTTPRoute or a GRPCRoute, without its host. */
export function matchOf({ path, method, headers, queryParams }: RouteMatch): MatchSpec {
  return defined({
    ...(typeof method === "object" ? callOf(method) : { method, path: path && pathOf(path) }),
    headers: byName(headers, (name) => name.toLowerCase(), textOf),
    query: byName(queryParams, (name) => name, textOf),
  });
}

function pathOf({ type, value = "/" }: NonNullable<RouteMatch["path"]>): TextSpec {
  if (type === "Exact") return { exact: value };
  return type === "RegularExpression" ? { regex: value } : { prefix: value };
}

function callOf({ type, service, method }: Extract<RouteMatch["method"], object>): MatchSpec {
  if (type !== "RegularExpression" && service) return { grpc: defined({ service, method }) };
  return { path: { regex: `/(?:${unanchored(service)})/(?:${unanchored(method)})` } };
}

/** Each expression must match its whole segment anyway, and anchors would not hold within the path. */
function unanchored(source: string | undefined): string {
  return source?.replace(/^\^|\$$/g, "") || "[^/]+";
}

function textOf({ type, value }: NamedValue): string | TextSpec {
  return type === "RegularExpression" ? { regex: value } : value;
}

/** Of entries with equivalent names, the first counts. @returns `undefined` for none */
export function byName<Value>(
  entries: readonly NamedValue[] | undefined,
  nameOf: (name: string) => string,
  toValue: (entry: NamedValue) => Value,
): Record<string, Value> | undefined {
  if (!entries?.length) return undefined;
  return Object.fromEntries(entries.toReversed().map((one) => [nameOf(one.name), toValue(one)]));
}

/** Without its fields that are `undefined`, which a schema would count. */
export function defined<Fields extends object>(fields: Fields): Fields {
  return Object.fromEntries(
    Object.entries(fields).filter(([, one]) => one !== undefined),
  ) as Fields;
}
