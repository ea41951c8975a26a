import { z } from "zod";
import { closest } from "../../../config/closest.ts";
import type { FieldViolation } from "../../../core/model/mesh-error.ts";
import { echo, utf8Length } from "../../../core/model/text.ts";
import { MAX_VIOLATIONS } from "../../../core/model/violations.ts";
import { MAX_SPEC_BYTES } from "../../../core/resources/resource.ts";
import { canonicalJson, depthOf, MAX_SPEC_DEPTH } from "./core/spec-text.ts";
import type { ResourceKind } from "./kind.ts";

/** Validates a spec. @returns the text to store, or what is wrong, with fields below `spec`. */
export function checkSpec(kind: ResourceKind, json: string): string | FieldViolation[] {
  const refusal = (description: string): FieldViolation[] => [{ field: "spec", description }];
  const tooLarge = refusal(`is larger than the limit of ${MAX_SPEC_BYTES / 1024} KiB`);
  if (utf8Length(json) > MAX_SPEC_BYTES) return tooLarge;
  if (depthOf(json) > MAX_SPEC_DEPTH) return refusal(`nests deeper than ${MAX_SPEC_DEPTH} levels`);
  let value: unknown;
  try {
    value = JSON.parse(json);
  } catch {
    return refusal(json === "" ? "is missing" : "is not JSON");
  }
  const { data, error } = kind.schema.safeParse(value);
  if (error !== undefined) {
    return error.issues.slice(0, MAX_VIOLATIONS).map((issue) => violationOf(kind, issue));
  }
  const text = canonicalJson(data);
  return utf8Length(text) > MAX_SPEC_BYTES ? tooLarge : text;
}

/** What editors check a spec with. */
export function jsonSchemaOf({ schema, description }: ResourceKind): object {
  const { $schema: _, ...rest } = z.toJSONSchema(schema, { io: "input", target: "draft-7" });
  return { description, ...rest };
}

function violationOf({ name, schema }: ResourceKind, issue: z.core.$ZodIssue): FieldViolation {
  const field = ["spec", ...issue.path].join(".").slice(0, 200);
  if (issue.code !== "unrecognized_keys") return { field, description: issue.message };
  const [key = ""] = issue.keys;
  const isTop = issue.path.length === 0 && schema instanceof z.ZodObject;
  const meant = isTop ? closest(key, Object.keys(schema.shape)) : undefined;
  const hint = meant === undefined ? "" : `; did you mean "${meant}"?`;
  return { field, description: `${echo(key)} is not a field of ${name}${hint}` };
}
