import { isForbiddenTrailer } from "../http1-parser/chunk-scanner.ts";
import { sharedBlockBuilder } from "./block-builder.ts";
import type { HeaderReader } from "./header-reader.ts";

/**
 * Reads the trailers of a request to their end, even if they are invalid. Drops fields that could change the length or
 * the target of the request.
 *
 * @returns the block to send to endpoints; `undefined` if the trailers are invalid, or if `reader.fault` is set.
 */
export function readTrailers(
  reader: HeaderReader,
  source: Buffer,
  from: number,
  to: number,
): Buffer | undefined {
  let isValid = true;
  sharedBlockBuilder.begin(source);
  reader.begin(source, from, to);
  while (reader.next()) {
    const { kind, text } = reader.name;
    if (kind === "invalid" || kind.startsWith(":")) isValid = false;
    if (kind === "hop" || isForbiddenTrailer(text, true)) sharedBlockBuilder.drop(reader);
    else sharedBlockBuilder.keep(reader);
  }
  if (reader.fault !== "") return undefined;
  sharedBlockBuilder.finishCopy(reader);
  return isValid && !reader.hasControls && !sharedBlockBuilder.isOverfull
    ? sharedBlockBuilder.finish()
    : undefined;
}
