import { z } from "zod";
import { boundedDuration } from "../../shared/config/fields.ts";
import { formatExactDuration } from "../../shared/core/duration-text.ts";
import { labelsField, stickyField } from "./route-schema.ts";

export function numberBetween(min: number, max: number, unit = ""): z.ZodNumber {
  const error = `must be from ${min} to ${max}${unit}`;
  return z.number({ error }).min(min, { error }).max(max, { error });
}

export const STEP_TIME_RANGE = { minMs: 1_000, maxMs: 86_400_000 };
export const STEP_TIMEOUT_RANGE = { minMs: 1_000, maxMs: 604_800_000 };

export const stepsField = z
  .array(numberBetween(0.01, 100, " percent"))
  .max(20, { error: "has more than the limit of 20 steps" })
  .refine((all) => all.every((percent, i) => percent > (all[i - 1] ?? 0)), { error: "must rise" })
  .refine((all) => all.length > 1 && all.at(-1) === 100, {
    error: "must end with 100, after a step in which the old version can be measured",
  });

export const errorIncreaseField = numberBetween(0.01, 50, " percentage points");
export const latencyRatioField = numberBetween(1.1, 100);

const label = z.string().superRefine((key, context) => {
  for (const { message } of labelsField.safeParse({ [key]: "" }).error?.issues ?? [])
    context.addIssue(message);
});

export const rolloutPolicyField = z
  .strictObject({
    label: label.meta({
      description: "The key of the metadata label that holds an instance's version.",
      examples: ["version"],
    }),
    steps: stepsField.optional(),
    stepTime: boundedDuration(STEP_TIME_RANGE).transform(formatExactDuration).optional(),
    stepTimeout: boundedDuration(STEP_TIMEOUT_RANGE).transform(formatExactDuration).optional(),
    errorIncrease: errorIncreaseField.optional(),
    latencyRatio: latencyRatioField.optional(),
    sticky: stickyField.optional(),
  })
  .meta({ description: "Starts a rollout when instances with a new value of a label appear." });
