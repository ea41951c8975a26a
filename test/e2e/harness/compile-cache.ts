/**
 * Preloaded into the programs of a run that start from their sources: stripping types is most of their start.
 * Node checks each entry against its source, so none is stale.
 */
import { enableCompileCache, flushCompileCache } from "node:module";
import { fileURLToPath } from "node:url";

enableCompileCache(
  fileURLToPath(new URL("../../../node_modules/.cache/compiled", import.meta.url)),
);

// Node writes the cache at the exit, but many of these programs are killed.
setInterval(flushCompileCache, 1_000).unref();
