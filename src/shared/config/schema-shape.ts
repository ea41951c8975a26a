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

/** The path steps that stand for every entry of a list, and for every key of a free-form mapping. */
export const ANY_ENTRY = "[]";
export const ANY_NAME = "NAME";

/** Returns the schemas directly below a schema, each with the path step that leads to it. */
export function childSchemasOf(schema: z.ZodType): [step: string, child: z.ZodType][] {
  return alternativesOf(schema).flatMap((one): [string, z.ZodType][] => {
    if (one instanceof z.ZodArray) return [[ANY_ENTRY, one.element as z.ZodType]];
    if (one instanceof z.ZodRecord) return [[ANY_NAME, one.valueType as z.ZodType]];
    return one instanceof z.ZodObject ? Object.entries(one.shape) : [];
  });
}

/** The valid keys of the object at `path`; empty when there is no object. */
export function keysAt(schema: z.ZodType, [step, ...rest]: readonly PropertyKey[]): string[] {
  if (step === undefined)
    return alternativesOf(schema).flatMap((one) =>
      one instanceof z.ZodObject ? Object.keys(one.shape) : [],
    );
  const wildcard = typeof step === "number" ? ANY_ENTRY : ANY_NAME;
  return childSchemasOf(schema).flatMap(([name, child]) =>
    name === step || name === wildcard ? keysAt(child, rest) : [],
  );
}

/** Returns the paths of all objects that have this key. */
export function placesOfKey(schema: z.ZodType, key: string): string[][] {
  const below = childSchemasOf(schema).flatMap(([step, child]) =>
    placesOfKey(child, key).map((place) => [step, ...place]),
  );
  return keysAt(schema, []).includes(key) ? [[], ...below] : below;
}

/** Returns the members of a union, or else the schema itself, without wrappers. */
export function alternativesOf(schema: z.ZodType): z.ZodType[] {
  const inner = unwrapSchema(schema);
  return inner instanceof z.ZodUnion
    ? (inner.options as z.ZodType[]).flatMap(alternativesOf)
    : [inner];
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
