import type { Endpoint } from "./endpoint.ts";

/**
 * The label of a stopping instance that expects a replacement. Its value is the number of milliseconds for which
 * callers may hold requests. Replicas of every release pass labels on, and older agents ignore this one.
 */
export const RESTART_HOLD_LABEL = "weir-hold";

/** Most applications restart within this time, and a service that was stopped for good soon fails fast again. */
export const DEFAULT_RESTART_HOLD_MS = 30_000;

/** Callers apply this limit too, because any registration can set the label. */
export const MAX_RESTART_HOLD_MS = 300_000;

/** Returns how long callers may wait for the endpoint's replacement; 0 if the endpoint announces none. */
export function restartHoldMsOf({ state, isInMaintenance, metadata }: Endpoint): number {
  // The replacement of an instance in maintenance is in maintenance too.
  if (state !== "draining" || isInMaintenance) return 0;
  const holdMs = Number.parseFloat(metadata.get(RESTART_HOLD_LABEL) ?? "");
  return holdMs > 0 ? Math.min(holdMs, MAX_RESTART_HOLD_MS) : 0;
}

const BUSY_SUFFIX = ",busy";

/** @param isBusy see `isBusyBeforeRestart` */
export function restartAnnouncement(holdMs: number, isBusy: boolean): string {
  return `${holdMs}${isBusy ? BUSY_SUFFIX : ""}`;
}

/** Whether the endpoint's drain takes long, so that it remains a last resort. Only requests that cannot use it wait. */
export function isBusyBeforeRestart({ metadata }: Endpoint): boolean {
  return metadata.get(RESTART_HOLD_LABEL)?.endsWith(BUSY_SUFFIX) === true;
}

/**
 * The label of an instance that asks callers to delay new requests, because it may have to stop while a service that it
 * calls is being replaced. Its value identifies the pause.
 */
export const PAUSE_LABEL = "weir-pause";

/** Equals the default request timeout, after which a longer pause would save no request. */
export const MAX_PAUSE_MS = 15_000;
