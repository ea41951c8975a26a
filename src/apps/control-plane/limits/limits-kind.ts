import { LIMITS_KIND, type LimitsSpec } from "../../../routing/core/limits/limit-spec.ts";
import { limitsSchema } from "../../../routing/schema/limits-schema.ts";
import type { ResourceKind } from "../resources/kind.ts";

export const LIMITS: ResourceKind<LimitsSpec> = {
  name: LIMITS_KIND,
  description: "Rate limits and concurrency limits for the requests to a service.",
  schema: limitsSchema,
  isForAgents: true,
};
