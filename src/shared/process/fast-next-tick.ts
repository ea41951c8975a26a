import { executionAsyncResource } from "node:async_hooks";

const kept: object[] = [];

/**
 * Keeps `process.nextTick`, which Node's streams call for most I/O, on V8's fast path. If a full garbage collection
 * finds no pending tick, V8 may drop the shape of tick objects, and creating them becomes five times slower (Node 24).
 * Retaining one tick object preserves the shape. Call at process start.
 */
export function keepNextTickFast(): void {
  process.nextTick(() => kept.push(executionAsyncResource()));
}
