/** Decides which of the mesh's own headers a request carries. An application must not be able to send them itself. */
import type { RoutingDecision } from "../../routing/core/decide.ts";
import {
  buildHeaderChanges,
  combineMessageChanges,
  type MessageChanges,
  requestChanges,
} from "../../routing/core/message-changes.ts";
import type { RouteRequest } from "../../routing/core/request-match.ts";
import { encodeView, viewOf } from "../../routing/core/request-view.ts";
import type { AppliedFilter, ServiceRules } from "../../routing/core/service-rules.ts";
import { appliesGuardsAt, enforcesGuards } from "../../shared/core/agent-labels.ts";
import { PUBLIC_REQUEST_HEADER, VIEW_HEADER } from "../core/public-request.ts";
import type { Exchange, RoutedPath } from "../exchange.ts";
import type { Choice } from "../selection/selection.ts";

export const WITHOUT_INTERNAL_HEADERS: MessageChanges = requestChanges(
  buildHeaderChanges(new Set([PUBLIC_REQUEST_HEADER, VIEW_HEADER]), []),
);

/**
 * Whether an inbound request comes from a gateway. A listener without an identity cannot tell its callers apart, and
 * believes all of them.
 */
export function isFromGateway({ hasPublicMark, caller }: Exchange): boolean {
  return hasPublicMark === true && (caller === undefined || caller.isProxy === true);
}

/** Returns a route without the mesh's headers if the client has sent any. A gateway and a filter set the mark themselves. */
export function withoutForgedHeaders(
  route: RoutedPath,
  { hasPublicMark, view, isOwn }: Exchange,
  isPublic: boolean,
): RoutedPath {
  const isForged = (hasPublicMark || view) && !isPublic && !isOwn;
  return isForged ? withChanges(route, WITHOUT_INTERNAL_HEADERS) : route;
}

/** A routed request, and the endpoint that receives it. */
export interface ViewSource {
  readonly request: RouteRequest & Pick<Exchange, "traffic">;
  readonly decision: RoutingDecision;
  /** The current rules of the backend's service. */
  readonly rules: ServiceRules | undefined;
  readonly choice: Choice;
  readonly delegated?: readonly AppliedFilter[] | undefined;
  /** Returns the client's address. */
  readonly client: () => string;
}

/** Adds the view under which a request to a guarded service was judged, if the endpoint's listener reads and removes it. */
export function withView(route: RoutedPath, source: ViewSource): RoutedPath {
  const { request, decision, choice, delegated } = source;
  // The Route may have been replaced since the request was routed.
  const isRouted =
    decision.routedPath !== undefined && decision.rules.service === decision.backend.service;
  const rules = isRouted ? decision.rules : source.rules;
  if (rules?.isGuarded !== true || request.traffic === "tcp") return route;
  if (!appliesGuardsAt(choice.load.endpoint, choice.target.portName)) return route;
  const view = encodeView(viewOf(rules, request, decision, source.client(), delegated));
  return withChanges(route, requestChanges(buildHeaderChanges(new Set(), [[VIEW_HEADER, view]])));
}

/** Whether an endpoint runs the filters that its caller has skipped. */
export function runsDelegated(
  { service, load }: Choice,
  filters: readonly AppliedFilter[],
): boolean {
  return enforcesGuards(load.endpoint) && filters.every((use) => use.service === service.key);
}

function withChanges(
  { path, strippedPrefix, changes }: RoutedPath,
  more: MessageChanges,
): RoutedPath {
  return { path, strippedPrefix, changes: combineMessageChanges(changes, more) };
}
