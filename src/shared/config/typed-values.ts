import { z } from "zod";
import { alternativesOf } from "./schema-shape.ts";

/** An unquoted YAML number or boolean, which the user may have meant as a string: `1.10`, `1234e56`, `true`. */
export class UnquotedScalar {
  readonly text: string;
  readonly value: unknown;

  constructor(text: string, value: unknown) {
    this.text = text;
    this.value = value;
  }
}

/**
 * Converts a document's scalars to the types that a schema expects: `version: 1.10` stays a string, and a templated
 * `port: "8080"` becomes a number. Invalid values are left for the schema to reject.
 *
 * @param schema if omitted, scalars keep their YAML types.
 */
export function coerceToSchemaTypes(content: unknown, schema?: z.ZodType): unknown {
  const wanted = schema && alternativesOf(schema);
  if (typeof content === "string" || content instanceof UnquotedScalar)
    return typedScalar(content, wanted ?? []);
  if (content === null || typeof content !== "object") return content;
  if (Array.isArray(content)) {
    const element = wanted?.find((one) => one instanceof z.ZodArray)?.element as
      | z.ZodType
      | undefined;
    return content.map((item) => coerceToSchemaTypes(item, element));
  }
  const pairs = Object.entries(content);
  const mapping = wanted?.find((one) => one instanceof z.ZodRecord || fits(one, pairs));
  return Object.fromEntries(
    pairs.map(([key, value]) => [key, coerceToSchemaTypes(value, fieldOf(mapping, key))]),
  );
}

/** @returns the input if it is not convertible */
export function parseNumberOrBoolean(given: string, kind: "number" | "switch"): unknown {
  const text = given.trim();
  if (kind === "number") return /^-?\d+(\.\d+)?$/.test(text) ? Number(text) : given;
  if (/^(true|1|yes|on)$/i.test(text)) return true;
  return /^(false|0|no|off)$/i.test(text) ? false : given;
}

function typedScalar(scalar: string | UnquotedScalar, wanted: readonly z.ZodType[]): unknown {
  const { text, value } = typeof scalar === "string" ? { text: scalar, value: scalar } : scalar;
  if (wanted.some((one) => one.def.type === "string")) return text;
  if (wanted.some((one) => one.def.type === "number"))
    return typeof value === "string" ? parseNumberOrBoolean(text, "number") : value;
  if (wanted.some((one) => one.def.type === "boolean")) return parseNumberOrBoolean(text, "switch");
  // Some lists may be written as a comma-separated string.
  return wanted.some((one) => one.def.type === "array") ? text : value;
}

/** Whether a union member's literal fields, such as `kind: Policy`, match the document's entries. */
function fits(schema: z.ZodType, pairs: readonly [string, unknown][]): boolean {
  return (
    schema instanceof z.ZodObject &&
    pairs.every(([key, value]) => {
      const field = fieldOf(schema, key);
      return (
        !(field instanceof z.ZodLiteral) || field.safeParse(coerceToSchemaTypes(value)).success
      );
    })
  );
}

function fieldOf(mapping: z.ZodType | undefined, key: string): z.ZodType | undefined {
  if (mapping instanceof z.ZodRecord) return mapping.valueType as z.ZodType;
  if (!(mapping instanceof z.ZodObject)) return undefined;
  const others = mapping.def.catchall as z.ZodType | undefined;
  return Object.hasOwn(mapping.shape, key) ? mapping.shape[key] : others;
}
