import type { ServiceKey } from "../../shared/core/names.ts";
import { normalizePath } from "../../shared/core/normal-path.ts";
import { compileLocationTest } from "./locations.ts";
import type { RouteRequest } from "./request-match.ts";
import { withoutQuery } from "./request-target.ts";
import type { ErrorPageSpec, SpecValueParsers } from "./route-spec.ts";

export interface ErrorPage {
  readonly contentType: string;
  readonly text: string;
}

/** Finds the custom page for an error that a gateway generates. @param request has the client's original path */
export type ErrorPageLookup = (
  request: RouteRequest & { readonly path: string },
  status: number,
  reason: string,
) => ErrorPage | undefined;

export function renderErrorPage(body: string, status: number, reason: string): string {
  return body.replaceAll("{{status}}", String(status)).replaceAll("{{reason}}", reason);
}

/** Compiles error pages. Placeholders need no escaping, because they contain no text from the client. */
export function compileErrorPages(
  specs: readonly ErrorPageSpec[],
  service: ServiceKey,
  readers: SpecValueParsers,
): ErrorPageLookup {
  const pages = specs.map((spec) => ({
    ...spec,
    isAt: compileLocationTest(spec.matches ?? [{}], service, readers),
  }));
  return (request, status, reason) => {
    if (status < 400) return undefined;
    const sent = withoutQuery(request.path);
    const path = normalizePath(sent) ?? sent;
    const page = pages.find(
      ({ statuses, isAt }) => statuses?.includes(status) !== false && isAt(request, path),
    );
    if (page === undefined) return undefined;
    const { body, contentType = "text/html; charset=utf-8" } = page;
    return {
      contentType,
      text: renderErrorPage(body, status, reason),
    };
  };
}
