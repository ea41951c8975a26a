import { z } from "zod";
import { labelsField } from "../../../routing/schema/route-schema.ts";
import { isInstanceId } from "../../../shared/core/names.ts";
import { MAX_WEIGHT } from "../../../shared/core/validate-instance.ts";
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

const labels = z
  .array(z.strictObject({ match: labelsField, weight }))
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
