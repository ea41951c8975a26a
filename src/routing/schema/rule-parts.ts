import { z } from "zod";

const MAX_CONDITIONS = 16;

export const textField = z.string({
  // Quotes help only with a number or a boolean.
  error: ({ input }) =>
    ["number", "boolean"].includes(typeof input) ? "must be text: put it in quotes" : undefined,
});

export const HTTP_TOKEN_PATTERN = /^[!#$%&'*+\-.^_`|~0-9A-Za-z]{1,256}$/;

export function recordWithCheckedKeys<Value extends z.ZodType>(
  values: Value,
  faultOf: (name: string) => string,
) {
  return z.record(z.string(), values).superRefine((record, context) => {
    const names = Object.keys(record);
    if (names.length > MAX_CONDITIONS) context.addIssue(`has more than ${MAX_CONDITIONS} entries`);
    for (const name of names.filter(faultOf))
      context.addIssue({ code: "custom", path: [name], message: faultOf(name) });
  });
}

export function headerNameProblem(name: string): string {
  if (name.toLowerCase() === "host") return "is not an ordinary header; use the field `host`";
  return HTTP_TOKEN_PATTERN.test(name) ? "" : "is not the name of a header";
}

/** Headers that rules must not change: message framing, hop-by-hop headers, and headers that the mesh sets. */
const PROTECTED =
  /^(content-length|transfer-encoding|connection|keep-alive|upgrade|te|trailer|expect|http2-settings|grpc-(timeout|status|message)|x-forwarded-client-cert|(proxy|x-weir|endpoint-load)-.*)$/i;

export function headerChangeProblem(name: string): string {
  return (
    headerNameProblem(name) || (PROTECTED.test(name) ? "is a header that no rule may change" : "")
  );
}

export const headerValueField = textField.max(4_096).regex(/^[!-~]([ -~]*[!-~])?$/, {
  error: "must be printable ASCII, without spaces at its ends",
});

export const changeableHeaderName = textField.refine((name) => !headerChangeProblem(name), {
  error: ({ input }) => headerChangeProblem(`${input}`),
});

export const headerChangesField = z
  .strictObject({
    set: recordWithCheckedKeys(headerValueField, headerChangeProblem),
    add: recordWithCheckedKeys(headerValueField, headerChangeProblem),
    remove: z.array(changeableHeaderName),
  })
  .partial();

const LABEL = /^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$/;
const NO_LABEL = { error: "must be 1 to 63 of a-z, 0-9 and hyphens" };
export const labelField = textField.regex(LABEL, NO_LABEL);

export const portNameField = z
  .string({ error: "must be the name of a port of the instances, like http, and not its number" })
  .regex(LABEL, NO_LABEL);
