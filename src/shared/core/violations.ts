import { type FieldViolation, MeshError } from "./mesh-error.ts";
import { truncateText } from "./text.ts";

/**
 * The invalid fields of a request, collected while it is read. `undefined` while there are none, so that
 * valid requests, which are almost all, allocate nothing.
 */
export type Violations = FieldViolation[] | undefined;

/** The limit on reported violations. More would not help the caller, and all must fit into 4 KiB of gRPC trailers. */
export const MAX_VIOLATIONS = 16;

/** The number of violations listed in the error message. The error's details hold up to `MAX_VIOLATIONS`. */
const MAX_IN_MESSAGE = 3;

export function addViolation(found: Violations, field: string, description: string): Violations {
  if (found === undefined) return [{ field, description }];
  if (found.length < MAX_VIOLATIONS) found.push({ field, description });
  return found;
}

/** Adds the violations of a nested message, prefixing their fields with `path`. Allocates nothing if there are none. */
export function addNestedViolations(
  found: Violations,
  path: string,
  inner: Violations,
): Violations {
  if (inner === undefined) return found;
  let all = found;
  for (const { field, description } of inner)
    all = addViolation(all, `${path}.${field}`, description);
  return all;
}

export function invalidArgument(violations: readonly FieldViolation[]): MeshError {
  const spelledOut = violations
    .slice(0, MAX_IN_MESSAGE)
    .map(
      ({ field, description }) =>
        `${truncateText(field, 200)}: ${truncateText(description, 1_000)}`,
    )
    .join("; ");
  const rest = violations.length - MAX_IN_MESSAGE;
  const message = rest > 0 ? `${spelledOut}; and ${rest} more` : spelledOut;
  return new MeshError("INVALID_ARGUMENT", message, {
    violations: violations.slice(0, MAX_VIOLATIONS),
  });
}
