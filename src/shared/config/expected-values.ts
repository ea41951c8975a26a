/** Replaces the validator's default messages. The texts never quote the given value, which may be a secret. */
import { z } from "zod";
import { alternativesOf } from "./schema-shape.ts";

const TYPE_NAMES: Readonly<Record<string, string>> = {
  string: "text",
  number: "a number",
  int: "a whole number",
  boolean: "true or false",
  array: "a list",
  tuple: "a list",
  object: "a mapping",
  record: "a mapping of names to values",
  null: "empty",
};

/** A Zod error map that says what a value must be. A message that the schema itself declares takes precedence. */
export function describeExpectation(issue: z.core.$ZodRawIssue): string {
  switch (issue.code) {
    case "invalid_type":
    case "invalid_union":
      return mustBe(expectedTypeOf(issue), issue.input);
    case "invalid_value":
      return `must be ${choiceOf(issue.values)}`;
    case "too_small":
      if (issue.minimum === 1 && issue.origin in UNITS) return "must not be empty";
      return boundOf(
        issue.origin,
        issue.inclusive === false ? "more than" : "at least",
        issue.minimum,
      );
    case "too_big":
      return boundOf(
        issue.origin,
        issue.inclusive === false ? "less than" : "at most",
        issue.maximum,
      );
    case "invalid_format":
      return `must have the format ${issue.format === "regex" ? issue.pattern : issue.format}`;
    case "invalid_key":
      return `is not a valid key; it ${issue.issues[0]?.message}`;
    default:
      return "is not allowed here";
  }
}

const UNITS: Readonly<Record<string, string>> = { string: "characters", array: "entries" };

function boundOf(origin: string, relation: string, bound: number | bigint): string {
  const unit = UNITS[origin];
  return unit === undefined
    ? `must be ${relation} ${bound}`
    : `must have ${relation} ${bound} ${unit}`;
}

function mustBe(expected: string, input: unknown): string {
  if (input === undefined) return `must be ${expected}`;
  const type = Array.isArray(input) ? "array" : typeof input;
  const given = TYPE_NAMES[input === null ? "null" : type];
  return given === undefined ||
    (type === "number" && expected.includes("number")) ||
    expected.includes(given)
    ? `must be ${expected}`
    : `must be ${expected}, but is ${type === "boolean" ? input : given}`;
}

function expectedTypeOf(issue: z.core.$ZodRawIssue): string {
  const type = issue.code === "invalid_type" ? issue.expected : "";
  if (type !== "int" && issue.inst instanceof z.ZodType) return expectedOf(issue.inst);
  return TYPE_NAMES[type] ?? "set";
}

function expectedOf(schema: z.ZodType): string {
  const texts = alternativesOf(schema).map((one) => {
    if (one instanceof z.ZodEnum) return choiceOf(one.options);
    if (one instanceof z.ZodLiteral) return choiceOf([...one.values]);
    if (one instanceof z.ZodObject)
      return `a mapping (its fields are ${Object.keys(one.shape).join(", ")})`;
    return TYPE_NAMES[one.def.type] ?? "set";
  });
  return [...new Set(texts)].join(" or ");
}

function choiceOf(values: readonly unknown[]): string {
  return values.length === 1 ? JSON.stringify(values[0]) : `one of ${values.join(", ")}`;
}
