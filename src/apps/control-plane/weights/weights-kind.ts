import { z } from "zod";
import { isInstanceId } from "../../../shared/core/names.ts";
import { MAX_WEIGHT } from "../../../shared/core/validate-instance.ts";
import { checkMetadata } from "../../../shared/core/validate-metadata.ts";
import type { ResourceKind } from "../resources/kind.ts";

/** Limited because each instance is matched against every rule. */
const MAX_LABEL_RULES = 64;

const NO_WEIGHT = { error: `must be a whole number of 0..${MAX_WEIGHT}` };

const weight = z.int(NO_WEIGHT).min(0, NO_WEIGHT).max(MAX_WEIGHT, NO_WEIGHT);

const instances = z
  .record(z.string(), weight)
  .superRefine((weights, context) => {
    for (const id of Object.keys(weights).filter((one) => !isInstanceId(one)))
      context.addIssue({ code: "custom", path: [id], message: "is not an instance id" });
  })
  .meta({
    description:
      "Weights by instance ID. A weight set by ID takes precedence over a weight set by label.",
  });

const match = z
  .record(z.string(), z.string({ error: "must be text: put it in quotes" }))
  .superRefine((pairs, context) => {
    const labels = new Map(Object.entries(pairs));
    if (labels.size === 0) context.addIssue("needs at least one label");
    for (const { description } of checkMetadata(undefined, "", labels) ?? [])
      context.addIssue(description);
  });

const labels = z
  .array(z.strictObject({ match, weight }))
  .max(MAX_LABEL_RULES, { error: `has more than the limit of ${MAX_LABEL_RULES} rules` })
  .meta({
    description:
      "Rules that set the weight of the instances that have all labels in `match`. The last matching rule applies.",
  });

const schema = z.strictObject({ instances: instances.optional(), labels: labels.optional() });

export type WeightsSpec = z.output<typeof schema>;

export const WEIGHTS_KIND: ResourceKind<WeightsSpec> = {
  name: "Weights",
  description:
    "Load balancing weights that override the weights that a service's instances register.",
  schema,
  isForAgents: false,
};
