import { z } from "zod";
import { jsonText } from "../../../../shared/core/json-limits.ts";
import { isJsonObject } from "../../../../shared/core/parse-json.ts";

/** Also accepts numbers and booleans, which clients use interchangeably with strings. */
const text = z.union([z.string(), z.number().transform(String), z.boolean().transform(String)], {
  error: "must be a text",
});
/** An integer or a numeric string. Avoids `z.coerce`, for which `z.compile` falls back to the slow parser. */
const count = z.union([z.int(), z.string().transform(Number).pipe(z.int())], {
  error: "must be a whole number",
});

/** The statuses that Eureka clients recognize. They treat any other status as `UNKNOWN`. */
export const EUREKA_STATUSES = ["UP", "DOWN", "STARTING", "OUT_OF_SERVICE", "UNKNOWN"] as const;

export type EurekaStatus = (typeof EUREKA_STATUSES)[number];

export function parseEurekaStatus(said: string): EurekaStatus {
  const upper = said.toUpperCase();
  return EUREKA_STATUSES.find((status) => status === upper) ?? "UNKNOWN";
}

/** `{"$":8080,"@enabled":"true"}`, or just the number. */
const port = z.union(
  [
    z.object({ $: count, "@enabled": text.default("true") }),
    count.transform((port) => ({ $: port, "@enabled": "true" })),
  ],
  { error: 'must be like {"$": 8080, "@enabled": "true"}' },
);

/** Drops the `@class` key that Java clients add to an empty map. */
const pairs = z
  .custom<Record<string, unknown>>(isJsonObject, "must be an object")
  .transform((sent) => {
    const texts: Record<string, string> = {};
    for (const key in sent) if (key !== "@class") texts[key] = jsonText(sent[key]);
    return texts;
  });

/**
 * The instance fields that Eureka clients send. Only these are served back, in normalized form, because one invalid
 * field makes a client reject the whole list. Source: com.netflix.appinfo.InstanceInfo.
 */
export const eurekaFieldsSchema = z
  .object({
    instanceId: text,
    app: text,
    appGroupName: text,
    asgName: text,
    hostName: text,
    ipAddr: text,
    status: text.transform(parseEurekaStatus),
    port,
    securePort: port,
    vipAddress: text,
    secureVipAddress: text,
    homePageUrl: text,
    statusPageUrl: text,
    healthCheckUrl: text,
    secureHealthCheckUrl: text,
    countryId: count,
    lastDirtyTimestamp: count,
    dataCenterInfo: z.object({
      name: z.enum(["MyOwn", "Amazon", "Netflix"]),
      metadata: pairs.optional(),
    }),
    leaseInfo: z.object({
      renewalIntervalInSecs: count.default(30).transform((seconds) => (seconds > 0 ? seconds : 30)),
      durationInSecs: count.default(90).transform((seconds) => (seconds > 0 ? seconds : 90)),
    }),
    metadata: pairs,
  })
  .partial();

export type EurekaFields = z.infer<typeof eurekaFieldsSchema>;
