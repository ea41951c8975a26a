/**
 * Normalizes a violation message by masking names and numbers, so that violations of the same kind compare equal.
 * Shrinking must keep the kind, because a different failure would not explain the original.
 */
export function violationKindOf(violation: string): string {
  const [line = ""] = violation.split("\n");
  return line
    .replaceAll(/\b[a-z]\d+(\.\d+)?\b/g, "X")
    .replaceAll(/\d+(\.\d+)?/g, "N")
    .replaceAll(/default\/\w+/g, "SERVICE")
    .replaceAll(/\b(healthy|unhealthy|suspect|draining)\b/g, "STATE");
}
