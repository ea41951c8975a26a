import { z } from "zod";
import { isHashKeySource } from "../../balancing/core/balancing.ts";
import { boundedDuration } from "../../shared/config/fields.ts";
import { requiredTextField, wholeNumberField } from "../../shared/config/word-fields.ts";
import { formatExactDuration } from "../../shared/core/duration-text.ts";
import { isName } from "../../shared/core/names.ts";
import { claimKeyOf, type LimitsSpec } from "../core/limits/limit-spec.ts";
import { matchesField } from "./route-schema.ts";

/** The number of rate limits is capped because every request is matched against each of them. */
const MAX_RATES = 32;

const NO_RATE = { error: "must be a number of 0.001..10000000" };

const rate = z
  .strictObject({
    name: requiredTextField("refusals and metrics name the limit").refine(isName, {
      error: "must be 1 to 63 of a-z, 0-9 and hyphens",
    }),
    perSecond: z.number(NO_RATE).min(0.001, NO_RATE).max(10_000_000, NO_RATE),
    burst: wholeNumberField(1, 10_000_000).optional(),
    matches: matchesField.optional(),
    per: z
      .string()
      .refine(
        (text) => text === "caller" || isHashKeySource(text) || /^claim:[!-~]{1,256}$/.test(text),
        {
          error: "must be caller, ip, path, header:NAME, cookie:NAME or claim:NAME",
        },
      )
      .optional()
      .meta({
        description:
          "The request attribute by which requests are counted. Each distinct value has its own rate limit.",
      }),
    shared: z.boolean().optional().meta({
      description:
        "If true, the rate limit applies to all agents combined instead of to each agent separately.",
    }),
    at: z.enum(["callers", "instances"]).optional(),
  })
  .refine((one) => one.at !== "instances" || claimKeyOf(one) === undefined, {
    error: "counts by a claim, which only the caller that verifies the token knows; leave `at` out",
  });

export const limitsSchema: z.ZodType<LimitsSpec> = z.strictObject({
  rates: z
    .array(rate)
    .max(MAX_RATES, { error: `has more than the limit of ${MAX_RATES} rates` })
    .refine((all) => new Set(all.map(({ name }) => name)).size === all.length, {
      error: "has two rates with the same name",
    })
    .optional()
    .meta({
      description:
        "Rate limits for the service. A request must stay within every rate limit that matches the request.",
    }),
  concurrency: z
    .strictObject({
      max: wholeNumberField(1, 10_000),
      queue: wholeNumberField(0, 10_000).optional(),
      wait: boundedDuration({ minMs: 1, maxMs: 60_000 }).transform(formatExactDuration).optional(),
    })
    .optional()
    .meta({
      description:
        "The limit on concurrent requests to each instance, enforced at the instance's inbound listener.",
    }),
});
