import { routeSchema } from "../../../config/route-schema.ts";
import { ROUTE_KIND, type RouteSpec } from "../../../core/routing/route-spec.ts";
import type { ResourceKind } from "../resources/kind.ts";

export const ROUTE: ResourceKind<RouteSpec> = {
  name: ROUTE_KIND,
  description: "Which instances take which requests to a service, and how these are sent.",
  schema: routeSchema,
  isForAgents: true,
  capability: "routes",
  capabilityOf: (spec) => (hasLaterFields(JSON.parse(spec)) ? "route-backends" : undefined),
  needsNoInstances: ({ rules = [] }) =>
    rules.some(
      ({ redirect, backends }) => redirect ?? backends?.some((one) => one.service ?? one.status),
    ),
};

function hasLaterFields({ managedBy, rules = [] }: RouteSpec): boolean {
  return (
    managedBy !== undefined ||
    rules.some(
      ({ backends, mirror }) => mirror?.port ?? backends?.some((one) => one.port ?? one.status),
    )
  );
}
