import { executionAsyncResource } from "node:async_hooks";

const kept: object[] = [];

/** Call at process start, and only in Weir's own programs, because the library must leave its host's globals alone. */
export function preserveV8FastPaths(): void {
  keepNextTickFast();
  stabiliseTypedArrays();
  makePerformanceGlobalFast();
}

/**
 * Keeps `process.nextTick`, which Node's streams call for most I/O, on V8's fast path. If a full garbage collection
 * finds no pending tick, V8 may drop the shape of tick objects, and creating them becomes five times slower (Node 24).
 * Retaining one tick object preserves the shape.
 */
function keepNextTickFast(): void {
  process.nextTick(() => kept.push(executionAsyncResource()));
}

/**
 * Makes V8 give up its assumption that no typed array has a changed prototype. Node breaks that assumption with the first
 * Buffer that native code creates, such as an HTTP/2 ping's payload. If that happens under traffic, V8 discards and
 * recompiles most of the request path (Node 24).
 */
function stabiliseTypedArrays(): void {
  Object.setPrototypeOf(new Uint8Array(0), Buffer.prototype);
}

/**
 * Replaces the getter of the global `performance` with its value. V8 cannot inline Node's getter, which costs several times as much
 * as reading the clock.
 */
function makePerformanceGlobalFast(): void {
  Object.defineProperty(globalThis, "performance", { value: performance, writable: true });
}
