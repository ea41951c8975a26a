import { utf8Length } from "./text.ts";
import { checkMetadata, MAX_METADATA_BYTES, MAX_METADATA_PAIRS } from "./validate-metadata.ts";

type Pair = readonly [string, string];

/**
 * Adds each valid pair to the metadata, in order, if it fits within the limits. Used for registries with higher limits
 * than the mesh, whose clients get the remaining pairs from `Instance.native`.
 */
export function addMetadataWithinLimits(
  metadata: Map<string, string>,
  pairs: Iterable<Pair>,
): Map<string, string> {
  const sizeOf = ([key, value]: Pair): number => key.length + utf8Length(value);
  let bytes = [...metadata].reduce((sum, pair) => sum + sizeOf(pair), 0);
  for (const pair of pairs) {
    const fits = metadata.size < MAX_METADATA_PAIRS && bytes + sizeOf(pair) <= MAX_METADATA_BYTES;
    if (!fits || metadata.has(pair[0]) || checkMetadata(undefined, "", new Map([pair]))) continue;
    metadata.set(...pair);
    bytes += sizeOf(pair);
  }
  return metadata;
}
