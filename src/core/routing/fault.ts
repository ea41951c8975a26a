import type { Random } from "../model/random.ts";

/** Injected before each attempt. Shares are 0 to 1. */
export interface Fault {
  readonly delayMs: number;
  readonly delayShare: number;
  readonly abortStatus: number;
  readonly abortShare: number;
}

/** In place of a status: the delay uses up the attempt's time. */
export const LATE = -1;

/** @param leftMs of the attempt. @returns how long it waits, and the status that ends it then; 0 when it is sent */
export function drawFault(
  fault: Fault,
  leftMs: number,
  random: Random,
): { readonly delayMs: number; readonly status: number } {
  const delayMs = random() < fault.delayShare ? fault.delayMs : 0;
  if (delayMs >= leftMs) return { delayMs: Math.max(0, leftMs), status: LATE };
  return { delayMs, status: random() < fault.abortShare ? fault.abortStatus : 0 };
}
