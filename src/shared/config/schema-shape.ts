import { z } from "zod";

export interface SettingLeaf {
  readonly path: readonly string[];
  /** The value's type. `whole` means a list of mappings or a free-form mapping, which only a settings file can set. */
  readonly kind: "text" | "number" | "switch" | "list" | "whole";
  /** The schema of each step of `path`. */
  readonly fields: readonly z.ZodType[];
}

/** Lists all settings of a schema, with nested objects flattened into their fields. */
export function settingLeavesOf(
  schema: z.ZodType,
  path: readonly string[] = [],
  fields: readonly z.ZodType[] = [],
): SettingLeaf[] {
  const inner = unwrapSchema(schema);
  if (!(inner instanceof z.ZodObject)) return [{ path, kind: kindOf(inner), fields }];
  return Object.entries(inner.shape).flatMap(([key, value]) =>
    settingLeavesOf(value as z.ZodType, [...path, key], [...fields, value as z.ZodType]),
  );
}

function kindOf(schema: z.ZodType): SettingLeaf["kind"] {
  if (schema instanceof z.ZodNumber) return "number";
  if (schema instanceof z.ZodBoolean) return "switch";
  if (schema instanceof z.ZodRecord) return "whole";
  if (!(schema instanceof z.ZodArray)) return "text";
  return unwrapSchema(schema.element as z.ZodType) instanceof z.ZodObject ? "whole" : "list";
}

/** The valid keys of the object at `path`; empty when there is no object. */
export function keysAt(schema: z.ZodType, path: readonly PropertyKey[]): string[] {
  const inner = unwrapSchema(schema);
  const [step, ...rest] = path;
  if (step === undefined) return inner instanceof z.ZodObject ? Object.keys(inner.shape) : [];
  if (inner instanceof z.ZodArray) return keysAt(inner.element as z.ZodType, rest);
  if (!(inner instanceof z.ZodObject)) return [];
  const next = inner.shape[String(step)] as z.ZodType | undefined;
  return next === undefined ? [] : keysAt(next, rest);
}

/** Strips default, optional and transform wrappers from a schema. */
export function unwrapSchema(schema: z.ZodType): z.ZodType {
  if (
    schema instanceof z.ZodDefault ||
    schema instanceof z.ZodPrefault ||
    schema instanceof z.ZodOptional ||
    schema instanceof z.ZodNullable ||
    schema instanceof z.ZodReadonly
  ) {
    return unwrapSchema(schema.unwrap() as z.ZodType);
  }
  if (!(schema instanceof z.ZodPipe)) return schema;
  const input = schema.in as z.ZodType;
  // A preprocessing step has no type, so use the schema that follows it.
  return unwrapSchema(input instanceof z.ZodTransform ? (schema.out as z.ZodType) : input);
}
