import type { MatchSpec, TextSpec } from "../../../../routing/core/route-spec.ts";
import type { NamedValue, RouteMatch } from "./objects.ts";

/** Converts a Gateway API match to a Weir match, without a host. */
export function toWeirMatch({ path, method, headers, queryParams }: RouteMatch): MatchSpec {
  return omitUndefinedFields({
    ...(typeof method === "object" ? callOf(method) : { method, path: path && pathOf(path) }),
    headers: namedValuesToRecord(headers, (name) => name.toLowerCase(), textOf),
    query: namedValuesToRecord(queryParams, (name) => name, textOf),
  });
}

function pathOf({ type, value = "/" }: NonNullable<RouteMatch["path"]>): TextSpec {
  if (type === "Exact") return { exact: value };
  return type === "RegularExpression" ? { regex: value } : { prefix: value };
}

function callOf({ type, service, method }: Extract<RouteMatch["method"], object>): MatchSpec {
  if (type !== "RegularExpression" && service)
    return { grpc: omitUndefinedFields({ service, method }) };
  return { path: { regex: `/(?:${unanchored(service)})/(?:${unanchored(method)})` } };
}

/** Strips `^` and `$`, because the expression is embedded in a longer one. It still matches a whole path segment. */
function unanchored(source: string | undefined): string {
  return source?.replace(/^\^|\$$/g, "") || "[^/]+";
}

function textOf({ type, value }: NamedValue): string | TextSpec {
  return type === "RegularExpression" ? { regex: value } : value;
}

/** If `nameOf` maps several entries to one key, the first entry wins. Returns `undefined` for no entries. */
export function namedValuesToRecord<Value>(
  entries: readonly NamedValue[] | undefined,
  nameOf: (name: string) => string,
  toValue: (entry: NamedValue) => Value,
): Record<string, Value> | undefined {
  if (!entries?.length) return undefined;
  return Object.fromEntries(entries.toReversed().map((one) => [nameOf(one.name), toValue(one)]));
}

/** Removes `undefined` fields, which a schema would treat as present. */
export function omitUndefinedFields<Fields extends object>(fields: Fields): Fields {
  return Object.fromEntries(
    Object.entries(fields).filter(([, one]) => one !== undefined),
  ) as Fields;
}
