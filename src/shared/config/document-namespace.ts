import type { FieldViolation } from "../core/mesh-error.ts";
import { quoteUntrusted } from "../core/text.ts";

/**
 * Rejects a document that contradicts `--namespace`. An exported document always names its namespace, so following the
 * document would change the original instead of creating the copy.
 * @param written the document's namespace
 * @param flag the value of `--namespace`. `WEIR_NAMESPACE` is only a default, so documents may differ from it.
 */
export function namespaceViolations(
  written: string | undefined,
  flag: string | undefined,
): FieldViolation[] {
  if (written === undefined || flag === undefined || written === flag) return [];
  const description = `is ${quoteUntrusted(written)}, but the command has --namespace ${flag}; remove the field or the flag`;
  return [{ field: "namespace", description }];
}
