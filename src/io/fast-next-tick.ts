import { executionAsyncResource } from "node:async_hooks";

const kept: object[] = [];

/**
 * Keeps `process.nextTick` fast, which Node's streams call for most reads and writes. When a full garbage collection finds
 * no tick waiting, V8 may forget the shape of Node's tick objects, and then builds all later ones on its slow path: five
 * times as long in Node 24. One that stays alive keeps the shape. To be called at the start of a process.
 */
export function keepNextTickFast(): void {
  process.nextTick(() => kept.push(executionAsyncResource()));
}
