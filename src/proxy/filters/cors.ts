import { VARY_ORIGIN } from "../../routing/core/cache-protection.ts";
import type { CorsSpec } from "../../routing/core/filter-spec.ts";
import { buildHeaderChanges, type HeaderList } from "../../routing/core/message-changes.ts";
import { preflightMethod } from "../../routing/core/rule-choice.ts";
import type { DirectResponse, Exchange } from "../exchange.ts";
import type { FilterFactory } from "./filter.ts";

const ALLOW_ORIGIN = "access-control-allow-origin";
const ALLOW_CREDENTIALS = "access-control-allow-credentials";
const EXPOSE_HEADERS = "access-control-expose-headers";

/** The response headers that are removed, because the CORS rule overrides them. */
const REMOVED: ReadonlySet<string> = new Set([ALLOW_ORIGIN, ALLOW_CREDENTIALS, EXPOSE_HEADERS]);

/**
 * The headers to remove if `exposeHeaders` is `*` and credentials are allowed. Browsers then read `*` literally, so the
 * service's own list of exposed headers is kept.
 */
const REMOVED_WITH_STAR: ReadonlySet<string> = new Set([ALLOW_ORIGIN, ALLOW_CREDENTIALS]);

const NO_PERMISSION = {
  host: undefined,
  request: undefined,
  response: buildHeaderChanges(REMOVED, [VARY_ORIGIN]),
};

/** Source: Gateway API, HTTPCORSFilter. */
const DEFAULT_MAX_AGE_SECONDS = 5;

/** Answers preflight requests and adds CORS response headers. Source: Fetch standard, CORS protocol. */
export const open: FilterFactory<"cors"> = ({ spec }) => {
  const { allowOrigins, allowCredentials = false, exposeHeaders = [] } = spec;
  const allowed = new RegExp(`^(?:${allowOrigins.map(patternOf).join("|")})$`, "i");
  const isForAll = allowOrigins.includes("*") && !allowCredentials;
  const removed = allowCredentials && exposeHeaders.includes("*") ? REMOVED_WITH_STAR : REMOVED;
  const common = withoutEmptyHeaders([
    [ALLOW_CREDENTIALS, allowCredentials ? "true" : ""],
    [EXPOSE_HEADERS, exposeHeaders.join(", ")],
  ]);
  return (filterContext) => {
    const origin = filterContext.exchange.header("origin");
    const isAllowed = isForAll || (origin !== "" && allowed.test(origin));
    const permission: HeaderList = [[ALLOW_ORIGIN, isForAll ? "*" : origin], ...common];
    const method = preflightMethod(filterContext.exchange);
    if (method !== "")
      return preflight(
        isAllowed ? [...permission, ...grants(spec, filterContext.exchange, method)] : [],
      );
    const response = isAllowed
      ? buildHeaderChanges(removed, [...permission, VARY_ORIGIN])
      : NO_PERMISSION.response;
    filterContext.change({ ...NO_PERMISSION, response });
    return undefined;
  };
};

/** Converts an allowed origin to a regular expression. The result never matches the origin `null` of sandboxed pages. */
function patternOf(origin: string): string {
  if (origin === "*") return "[a-z][a-z\\d+.-]*://[^\\s,/]+";
  // Browsers omit the default port.
  const plain = origin.replace(/^(http:.*):80$|^(https:.*):443$/i, "$1$2");
  return plain.replace(/[.+[\]]/g, "\\$&").replace("*", "[\\w.-]+");
}

/** Builds preflight headers. `*` becomes the requested value, as browsers ignore `*` for credentials and Authorization. */
function grants(spec: CorsSpec, exchange: Exchange, method: string): HeaderList {
  const { allowMethods = [], allowHeaders = [], maxAge = DEFAULT_MAX_AGE_SECONDS } = spec;
  const listed = (names: readonly string[], asked: string) =>
    names.includes("*") ? asked : names.join(", ");
  return withoutEmptyHeaders([
    ["access-control-allow-methods", listed(allowMethods, method)],
    [
      "access-control-allow-headers",
      listed(allowHeaders, exchange.header("access-control-request-headers")),
    ],
    ["access-control-max-age", String(maxAge)],
  ]);
}

function preflight(granted: HeaderList): DirectResponse {
  const vary = [
    "vary",
    "origin, access-control-request-method, access-control-request-headers",
  ] as const;
  return {
    status: 204,
    reason: "NR",
    message: "",
    headers: [...granted, vary],
    body: new Uint8Array(),
  };
}

function withoutEmptyHeaders(headers: HeaderList): HeaderList {
  return headers.filter(([, value]) => value !== "");
}
