/**
 * Enables Node's compile cache for programs run from source, where type stripping dominates the startup time. Node
 * validates each entry against its source, so entries are never stale.
 */
import { enableCompileCache, flushCompileCache } from "node:module";
import { fileURLToPath } from "node:url";

enableCompileCache(
  fileURLToPath(new URL("../../../node_modules/.cache/compiled", import.meta.url)),
);

// Node writes the cache only at exit, so flush it regularly: many of these programs are killed.
setInterval(flushCompileCache, 1_000).unref();
