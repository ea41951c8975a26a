import { z } from "zod";
import { closestWord } from "../../../shared/config/closest.ts";
import type { FieldViolation } from "../../../shared/core/mesh-error.ts";
import { MAX_SPEC_BYTES } from "../../../shared/core/resource.ts";
import { quoteUntrusted, utf8Length } from "../../../shared/core/text.ts";
import { MAX_VIOLATIONS } from "../../../shared/core/violations.ts";
import { canonicalJson, jsonNestingDepth, MAX_SPEC_DEPTH } from "./core/spec-text.ts";
import type { ResourceKind } from "./kind.ts";

/** @returns the JSON to store, or the violations, whose field paths start with `spec`. */
export function checkSpec(kind: ResourceKind, json: string): string | FieldViolation[] {
  const refusal = (description: string): FieldViolation[] => [{ field: "spec", description }];
  const tooLarge = refusal(`is larger than the limit of ${MAX_SPEC_BYTES / 1024} KiB`);
  if (utf8Length(json) > MAX_SPEC_BYTES) return tooLarge;
  if (jsonNestingDepth(json) > MAX_SPEC_DEPTH)
    return refusal(`nests deeper than ${MAX_SPEC_DEPTH} levels`);
  let value: unknown;
  try {
    value = JSON.parse(json);
  } catch {
    return refusal(json === "" ? "is missing" : "is not JSON");
  }
  const { data, error } = kind.schema.safeParse(value);
  if (error !== undefined) {
    // List unknown fields first, because a misspelt field also causes a missing-field error.
    const rank = ({ code }: z.core.$ZodIssue): number => (code === "unrecognized_keys" ? 0 : 1);
    const issues = error.issues.toSorted((a, b) => rank(a) - rank(b)).slice(0, MAX_VIOLATIONS);
    return issues.map((issue) => violationOf(kind, issue));
  }
  const text = canonicalJson(data);
  return utf8Length(text) > MAX_SPEC_BYTES ? tooLarge : text;
}

export function jsonSchemaOf({ schema, description }: ResourceKind): object {
  const { $schema: _, ...rest } = z.toJSONSchema(schema, { io: "input", target: "draft-7" });
  return { description, ...rest };
}

function violationOf(kind: ResourceKind, issue: z.core.$ZodIssue): FieldViolation {
  const field = ["spec", ...issue.path].join(".").slice(0, 200);
  const isNoObject = issue.code === "invalid_type" && issue.message.includes("expected object");
  if (issue.code !== "unrecognized_keys" && !isNoObject)
    return { field, description: issue.message };
  const fields = fieldsAt(kind, issue.path);
  const listed = fields.length === 0 ? "" : `; its fields are ${fields.join(", ")}`;
  if (issue.code !== "unrecognized_keys") return { field, description: issue.message + listed };
  const [key = ""] = issue.keys;
  const meant = closestWord(key, fields);
  const hint = meant === undefined ? listed : `; did you mean "${meant}"?`;
  const owner = issue.path.findLast((step) => typeof step === "string") ?? kind.name;
  return { field, description: `${quoteUntrusted(key)} is not a field of ${owner}${hint}` };
}

interface SchemaNode {
  readonly properties?: Readonly<Record<PropertyKey, SchemaNode>>;
  readonly items?: SchemaNode;
}

const jsonSchemas = new WeakMap<ResourceKind, SchemaNode>();

function fieldsAt(kind: ResourceKind, path: readonly PropertyKey[]): string[] {
  const root: SchemaNode = jsonSchemas.get(kind) ?? jsonSchemaOf(kind);
  jsonSchemas.set(kind, root);
  const node = path.reduce<SchemaNode | undefined>(
    (at, step) => (typeof step === "number" ? at?.items : at?.properties?.[step]),
    root,
  );
  return Object.keys(node?.properties ?? {});
}
