/**
 * Replaces the getter of the global `performance` with its value. V8 cannot inline Node's getter, which costs several times as much
 * as reading the clock. Only Weir's own programs call this, because the library must leave its host's globals alone.
 */
export function makePerformanceGlobalFast(): void {
  Object.defineProperty(globalThis, "performance", { value: performance, writable: true });
}
