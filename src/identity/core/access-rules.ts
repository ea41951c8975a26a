import { isName, type ServiceKey, splitServiceKey } from "../../shared/core/names.ts";
import { parseSpiffeId } from "../../shared/core/spiffe-id.ts";
import { SECURITY_MODES, type SecurityMode } from "../../shared/core/trust.ts";

export const ACCESS_KIND = "Access";

/**
 * Allows requests that match all of the rule's lists. An omitted list matches everything, except that omitted `callers`
 * match no caller.
 */
export interface AccessRule {
  readonly callers?: readonly string[] | undefined;
  /** Also matches callers without an identity. */
  readonly anonymous?: boolean | undefined;
  readonly methods?: readonly string[] | undefined;
  /** Exact paths, or prefixes that end in `*`. */
  readonly paths?: readonly string[] | undefined;
}

export interface AccessSpec {
  /** Overrides the mode of the mesh. */
  readonly mode?: SecurityMode | undefined;
  /** Audit mode: requests that `allow` would reject are counted but let through. */
  readonly audit?: boolean | undefined;
  /** If omitted, every caller is allowed. */
  readonly allow?: readonly AccessRule[] | undefined;
}

/** Whether the text names callers: `web`, `shop/cart`, `shop/*`, `*` (the whole mesh) or a SPIFFE ID. */
export function isCallerPattern(text: string): boolean {
  if (text === "*" || parseSpiffeId(text) !== undefined) return true;
  const [first = "", second, ...rest] = text.split("/");
  return isName(first) && rest.length === 0 && (second === "*" || isName(second ?? first));
}

/** Returns the shortest pattern that matches exactly this caller in the rules of `service`. */
export function callerPattern(id: string, service: ServiceKey): string {
  const name = parseSpiffeId(id);
  if (name?.role !== "service") return id;
  const prefix = `${splitServiceKey(service).namespace}/`;
  return name.name.startsWith(prefix) ? name.name.slice(prefix.length) : name.name;
}

/** Returns the patterns that match every caller of `pattern` in the rules of `service`. A SPIFFE ID is a pattern too. */
export function patternsCovering(pattern: string, service: ServiceKey): string[] {
  const id = parseSpiffeId(pattern);
  const name = id?.role === "service" ? id.name : pattern;
  if (name === "*" || name.includes(":")) return ["*", pattern];
  const own = splitServiceKey(service).namespace;
  const [namespace, bare = ""] = name.includes("/") ? name.split("/") : [own, name];
  return [
    "*",
    pattern,
    `${namespace}/*`,
    `${namespace}/${bare}`,
    ...(namespace === own ? [bare] : []),
  ];
}

/** @returns `undefined` if any part is unknown, because an unknown field may restrict access */
export function readAccessSpec(json: string): AccessSpec | undefined {
  const isFlag = (value: unknown): boolean => typeof value === "boolean";
  const isTexts = (value: unknown): boolean =>
    Array.isArray(value) && value.every((one) => typeof one === "string");
  const isRule = (value: unknown): boolean =>
    hasOnly(value, { callers: isTexts, anonymous: isFlag, methods: isTexts, paths: isTexts });
  try {
    const spec: unknown = JSON.parse(json);
    const isKnown = hasOnly(spec, {
      mode: (value) => SECURITY_MODES.includes(value as SecurityMode),
      audit: isFlag,
      allow: (value) => Array.isArray(value) && value.every(isRule),
    });
    return isKnown ? (spec as AccessSpec) : undefined;
  } catch {
    return undefined;
  }
}

function hasOnly(value: unknown, fields: Record<string, (value: unknown) => boolean>): boolean {
  if (typeof value !== "object" || value === null || Array.isArray(value)) return false;
  return Object.entries(value).every(
    ([name, field]) => Object.hasOwn(fields, name) && fields[name]?.(field) === true,
  );
}
