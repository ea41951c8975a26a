/** Collects the gRPC methods that one caller uses, as the paths of their calls. */
import { grpcMethodAt } from "../../identity/core/grpc-methods.ts";

/** Stands for traffic that no list of gRPC methods describes. */
export const ANY_REQUEST = "*";

const UNLISTED: readonly string[] = [ANY_REQUEST];

/** Limits the memory for each caller. A caller with more methods is treated as one that may send anything. */
const MAX_METHODS = 64;

/** Returns `known` itself if it already covers the path, because this function runs for every request. */
export function withCalledMethod(known: readonly string[], path: string): readonly string[] {
  if (known === UNLISTED || known.includes(path)) return known;
  const isListable = known.length < MAX_METHODS && grpcMethodAt(path) !== undefined;
  return isListable ? [...known, path] : UNLISTED;
}
