import { z } from "zod";
import { parseRequest } from "../../../../shared/config/parse-request.ts";
import { checkJsonLimits } from "../../../../shared/core/json-limits.ts";
import { errorMessage } from "../../../../shared/core/mesh-error.ts";
import { invalidArgument } from "../../../../shared/core/violations.ts";
import { parseGoDurationMs } from "./go-duration.ts";

/** Parsers for Consul request bodies. Keys ignore case and underscores, and `null` counts as omitted. */

export const textSchema = z.string().default("");

/** Parses a Go duration such as `10s`, or a number of nanoseconds, to milliseconds. Defaults to 0. */
export const durationSchema = z
  .union([z.string(), z.number()])
  .transform((value, context) => {
    if (value === "") return 0;
    const ms = typeof value === "number" ? value / 1e6 : parseGoDurationMs(value);
    if (ms !== undefined && ms >= 0) return ms;
    context.addIssue(`${value} is not a duration; write 500ms, 10s or 1m30s`);
    return z.NEVER;
  })
  .default(0);

/** An object schema that normalizes the keys, and passes unknown fields through. */
export function objectSchema<Shape extends z.core.$ZodLooseShape>(shape: Shape) {
  return z.preprocess(plainKeys, z.looseObject(shape));
}

/**
 * @param body an empty string counts as an empty object
 * @throws MeshError INVALID_ARGUMENT that names the invalid fields
 */
export function parseJsonBody<T>(schema: z.ZodType<T>, body: string): T {
  return parseRequest(schema, parsed(body), "body");
}

function parsed(body: string): unknown {
  checkJsonLimits(body);
  try {
    return body.trim() === "" ? {} : JSON.parse(body);
  } catch (error) {
    const description = `is not JSON (${errorMessage(error)})`;
    throw invalidArgument([{ field: "body", description }]);
  }
}

function plainKeys(value: unknown): unknown {
  if (typeof value !== "object" || value === null || Array.isArray(value)) return value;
  const given = Object.entries(value).filter(([, inner]) => inner !== null);
  return Object.fromEntries(
    given.map(([key, inner]) => [key.toLowerCase().replaceAll("_", ""), inner]),
  );
}
