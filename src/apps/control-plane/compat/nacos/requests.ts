import { z } from "zod";
import { checkBatchLimit } from "../../../../shared/core/batch-limit.ts";
import { jsonText } from "../../../../shared/core/json-limits.ts";
import { DEFAULT_GROUP } from "./names.ts";

/** Applies a default for a missing or null field, because Java clients send null for unset fields. */
function or<Schema extends z.ZodType<unknown>>(schema: Schema, otherwise: z.output<Schema>) {
  return schema.nullish().transform((value) => value ?? otherwise);
}

const text = or(z.string(), "");

/** Drops entries with a null value, which some frameworks add. */
const metadata = or(z.record(z.string(), z.unknown()), {}).transform(
  (pairs) =>
    new Map(
      Object.entries(pairs).flatMap(([key, value]) =>
        value === null ? [] : [[key, jsonText(value)]],
      ),
    ),
);

const instance = z.object({
  ip: z.string(),
  port: z.number(),
  weight: or(z.number(), 1),
  healthy: or(z.boolean(), true),
  enabled: or(z.boolean(), true),
  clusterName: text,
  metadata,
});

export type NacosInstance = z.infer<typeof instance>;

const name = { namespace: text, groupName: or(z.string(), DEFAULT_GROUP), serviceName: text };

/** Only the fields that Weir uses. Source: nacos-client 3.2.1, com.alibaba.nacos.api.naming.remote.request. */
export const instanceRequest = z.object({ ...name, type: z.string(), instance });

/** Enforces the batch size limit before the entries are validated. */
function checkBatchSize(value: unknown): unknown {
  if (Array.isArray(value)) checkBatchLimit(value.length, "instances");
  return value;
}

export const batchRequest = z.object({
  ...name,
  instances: z.preprocess(checkBatchSize, or(z.array(instance), [])),
});

/** `clusters` is comma-separated, and empty for all clusters. */
export const subscribeRequest = z.object({ ...name, subscribe: z.boolean(), clusters: text });

export const queryRequest = z.object({
  ...name,
  cluster: text,
  healthyOnly: or(z.boolean(), false),
});

export const listRequest = z.object({
  ...name,
  pageNo: or(z.number(), 1),
  pageSize: or(z.number(), 10),
});
