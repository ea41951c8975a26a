import type { Metadata } from "./instance.ts";

export function hasMetadata(metadata: Metadata, wanted: Metadata): boolean {
  for (const [name, value] of wanted) if (metadata.get(name) !== value) return false;
  return true;
}
