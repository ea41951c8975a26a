import { z } from "zod";
import { rolloutTrafficShape } from "../../../config/route-schema.ts";
import { ROLLOUT_KIND } from "../../../core/routing/route-spec.ts";
import type { ResourceKind } from "../resources/kind.ts";
import { ROLLOUT_STATES, type RolloutSpec } from "./core/rollout.ts";

function between(min: number, max: number, unit = "") {
  const error = `must be from ${min} to ${max}${unit}`;
  return z.number({ error }).min(min, { error }).max(max, { error });
}

const steps = z
  .array(between(0.01, 100, " percent"))
  .max(20, { error: "has more than the limit of 20 steps" })
  .refine((all) => all.every((percent, i) => percent > (all[i - 1] ?? 0)), { error: "must rise" })
  .refine((all) => all.length > 1 && all.at(-1) === 100, {
    error: "must end with 100, after a step in which the old version can be measured",
  });

const count = z.number().min(0);
const sample = z.strictObject({ requests: count, failed: count, latency: z.array(count) });

const schema = z.strictObject({
  ...rolloutTrafficShape,
  steps,
  stepTimeMs: between(1_000, 86_400_000, " ms"),
  stepTimeoutMs: between(1_000, 604_800_000, " ms"),
  errorIncrease: between(0.01, 50, " percentage points"),
  latencyRatio: between(1.1, 100),
  state: z.enum(ROLLOUT_STATES),
  step: z.int().min(0),
  startedAtMs: count,
  changedAtMs: count,
  reason: z.string().optional(),
  baseline: z.strictObject({ callers: sample, served: sample }).optional(),
});

export const ROLLOUT: ResourceKind<RolloutSpec> = {
  name: ROLLOUT_KIND,
  description: "The state of a service's last rollout. `weir rollout` and the leader write it.",
  schema,
  isForAgents: true,
  capability: "routes",
};
