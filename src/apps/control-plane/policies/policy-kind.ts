import { z } from "zod";
import { parseBalancing } from "../../../balancing/core/balancing.ts";
import { POLICY_NAMES } from "../../../balancing/core/policy.ts";
import { balancingObjectToText } from "../../../routing/schema/policy-document.ts";
import { rolloutPolicyField } from "../../../routing/schema/rollout-schema.ts";
import { boundedDuration } from "../../../shared/config/fields.ts";
import { formatExactDuration } from "../../../shared/core/duration-text.ts";
import { POLICY_KIND } from "../resources/core/revision.ts";
import type { ResourceKind } from "../resources/kind.ts";

const balancing = z
  .union([z.string(), z.record(z.string(), z.union([z.string(), z.number(), z.boolean()]))], {
    error: "must be a policy's name, or a map with `policy` and its parameters",
  })
  .transform((value, context) => {
    const text = String(balancingObjectToText(value));
    const read = parseBalancing(text);
    if ("policy" in read) return text;
    const path = read.parameter === "" ? [] : [read.parameter];
    context.addIssue({ code: "custom", path, message: read.description });
    return z.NEVER;
  })
  .meta({
    description: "The load balancing algorithm that agents use for the service.",
    examples: [...POLICY_NAMES],
  });

const weights = z
  .enum(["static", "auto"])
  .meta({ description: "With `auto`, the control plane adjusts weights to the instances' load." });

const slowStart = boundedDuration({ minMs: 0, maxMs: 3_600_000 });

const schema = z
  .strictObject({
    balancing: balancing.optional(),
    weights: weights.optional(),
    slowStart: slowStart
      .transform(formatExactDuration)
      .meta({
        description: "The time over which a new instance ramps up to its full weight.",
        examples: ["30s"],
      })
      .optional(),
    rollout: rolloutPolicyField.optional(),
    ejection: z.boolean().optional().meta({
      description:
        "With `false`, callers never eject an instance, and only health checks move requests to a backup. Default: true.",
    }),
    minInstances: z.int().min(1).max(100_000).optional().meta({
      description:
        "With fewer usable local instances, a proportional share of the requests fails over to the regions that list the service in `failover`. Default: 1.",
    }),
  })
  .refine(
    (spec) =>
      spec.balancing?.split("?")[0] !== "round_robin" ||
      (spec.weights !== "auto" && slowStartMs(spec.slowStart) === 0),
    {
      path: ["balancing"],
      error:
        "round_robin ignores weights, so that `weights: auto` and `slowStart` would do nothing; use weighted_round_robin",
    },
  );

/** @param text the `slowStart` field of a validated spec */
export function slowStartMs(text = "0s"): number {
  return slowStart.parse(text);
}

export type PolicySpec = z.output<typeof schema>;

export const POLICY: ResourceKind<PolicySpec> = {
  name: POLICY_KIND,
  description:
    "The load balancing policy of a service. Overrides the policy that the service's instances register.",
  schema,
  isForAgents: true,
  // The other fields reach every agent as service defaults and endpoint weights, or need a Region.
  agentCapabilityOf: (spec) =>
    (JSON.parse(spec) as PolicySpec).ejection === false ? "resources" : undefined,
};
