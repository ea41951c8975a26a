import type { JsonPatchEdit, Pod } from "./pod.ts";

/** Sets labels and annotations, and keeps all others. */
export function metadataEdits(
  { metadata }: Pod,
  wanted: Readonly<Record<"labels" | "annotations", Readonly<Record<string, string>>>>,
): JsonPatchEdit[] {
  const parts = (["labels", "annotations"] as const).filter(
    (part) => Object.keys(wanted[part]).length > 0,
  );
  if (!metadata) {
    const value = Object.fromEntries(parts.map((part) => [part, wanted[part]]));
    return [{ op: "add", path: ["metadata"], value }];
  }
  return parts.flatMap((part): JsonPatchEdit[] =>
    metadata[part]
      ? Object.entries(wanted[part]).map(([key, value]) => ({
          op: "add",
          path: ["metadata", part, key],
          value,
        }))
      : [{ op: "add", path: ["metadata", part], value: wanted[part] }],
  );
}

/** Returns edits that replace list entries by name, and add the rest. @param isFirst prepend instead of append */
export function upsertByNameEdits(
  path: JsonPatchEdit["path"],
  list: readonly { readonly name: string }[] | null | undefined,
  entries: readonly { readonly name: string }[],
  isFirst = false,
): JsonPatchEdit[] {
  if (!list) return [{ op: "add", path, value: isFirst ? entries.toReversed() : entries }];
  let end = list.length;
  return entries.map((value) => {
    const i = list.findIndex(({ name }) => name === value.name);
    if (i >= 0) return { op: "replace", path: [...path, i], value };
    return { op: "add", path: [...path, isFirst ? 0 : end++], value };
  });
}
