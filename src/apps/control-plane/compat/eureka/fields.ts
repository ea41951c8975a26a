import { z } from "zod";
import { jsonText } from "../../../../core/model/json-limits.ts";

/** Clients write numbers and switches as texts, too. */
const text = z.union([z.string(), z.number().transform(String), z.boolean().transform(String)], {
  error: "must be a text",
});
/** Without `z.coerce`, which `z.compile` leaves to the slow parser. */
const count = z.union([z.int(), z.string().transform(Number).pipe(z.int())], {
  error: "must be a whole number",
});

/** What Eureka's clients read as statuses; any other is `UNKNOWN` to them. */
export const STATUSES = ["UP", "DOWN", "STARTING", "OUT_OF_SERVICE", "UNKNOWN"] as const;

export type Status = (typeof STATUSES)[number];

export function statusIn(said: string): Status {
  const upper = said.toUpperCase();
  return STATUSES.find((status) => status === upper) ?? "UNKNOWN";
}

/** `{"$":8080,"@enabled":"true"}`, or just the number. */
const port = z.union(
  [
    z.object({ $: count, "@enabled": text.default("true") }),
    count.transform((port) => ({ $: port, "@enabled": "true" })),
  ],
  { error: 'must be like {"$": 8080, "@enabled": "true"}' },
);

/** Java adds the class of its map to an empty one. */
const pairs = z.custom<Record<string, unknown>>(isObject, "must be an object").transform((sent) => {
  const texts: Record<string, string> = {};
  for (const key in sent) if (key !== "@class") texts[key] = jsonText(sent[key]);
  return texts;
});

/**
 * What clients say of an instance. A field that a client cannot read makes the whole list unreadable to it, so
 * only these are passed on, and only in these forms. Source: com.netflix.appinfo.InstanceInfo.
 */
export const fieldsSchema = z
  .object({
    instanceId: text,
    app: text,
    appGroupName: text,
    asgName: text,
    hostName: text,
    ipAddr: text,
    status: text.transform(statusIn),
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

export type Fields = z.infer<typeof fieldsSchema>;

function isObject(value: unknown): boolean {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}
