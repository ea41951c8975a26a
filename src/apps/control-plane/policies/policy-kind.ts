import { z } from "zod";
import { balancingText } from "../../../config/policy-document.ts";
import { readBalancing } from "../../../core/balancing/balancing.ts";
import { POLICY_NAMES } from "../../../core/balancing/policy.ts";
import { POLICY_KIND } from "../resources/core/revision.ts";
import type { ResourceKind } from "../resources/kind.ts";

const balancing = z
  .union([z.string(), z.record(z.string(), z.union([z.string(), z.number(), z.boolean()]))], {
    error: "must be a policy's name, or a map with `policy` and its parameters",
  })
  .transform((value, context) => {
    const text = String(balancingText(value));
    const read = readBalancing(text);
    if ("policy" in read) return text;
    const path = read.parameter === "" ? [] : [read.parameter];
    context.addIssue({ code: "custom", path, message: read.description });
    return z.NEVER;
  })
  .meta({ description: "How agents balance requests.", examples: [...POLICY_NAMES] });

const schema = z.strictObject({ balancing: balancing.optional() });

export type PolicySpec = z.output<typeof schema>;

export const POLICY: ResourceKind<PolicySpec> = {
  name: POLICY_KIND,
  description: "How a service is balanced, whatever its instances ask for.",
  schema,
  isForAgents: true,
};
