import { z } from "zod";
import { isInstanceId, isName } from "../core/names.ts";

/** A namespace, a service or a port name. */
export const nameField = z.string().refine(isName, {
  error: ({ input }) =>
    `${quote(input)} is not a valid name; use 1 to 63 lower-case letters, digits and hyphens, not at its ends`,
});

export const idField = z.string().refine(isInstanceId, {
  error: ({ input }) =>
    `${quote(input)} is not a valid id; use 1 to 128 letters, digits and . _ : @ -, a letter or digit at both ends`,
});

/** A schema for `SERVICE` or `NAMESPACE/SERVICE`. */
export const serviceField = z.string().refine(isServiceName, {
  error: ({ input }) =>
    `${quote(input)} is not a service name; write SERVICE or NAMESPACE/SERVICE, each with 1 to 63 of a-z, 0-9 and inner hyphens`,
});

function isServiceName(text: string): boolean {
  const parts = text.split("/");
  return parts.length <= 2 && parts.every(isName);
}

/** A schema for a required string, whose errors end with this advice. */
export function requiredTextField(advice: string): z.ZodString {
  return z.string({
    error: ({ input }) => `${input === undefined ? "is missing" : "must be text"}; ${advice}`,
  });
}

/** A schema for an integer between `min` and `max`, inclusive. */
export function wholeNumberField(min: number, max: number) {
  const error = `must be a whole number from ${min} to ${max}`;
  return z.number({ error }).int({ error }).min(min, { error }).max(max, { error });
}

export function enumField<const Words extends readonly [string, ...string[]]>(words: Words) {
  return z.enum(words, {
    error: ({ input }) =>
      input === undefined
        ? `must be one of ${words.join(", ")}`
        : `${quote(input)} is not one of ${words.join(", ")}`,
  });
}

function quote(input: unknown): string {
  return typeof input === "string" ? `"${input.slice(0, 80)}"` : String(JSON.stringify(input));
}
