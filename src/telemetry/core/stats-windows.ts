/** Displayed statistics cover the last 10 to 20 seconds. */
export const STATS_WINDOW = { sliceMs: 10_000, pastSlices: 1 } as const;

/** Alarms compare a fault with the traffic of the last two minutes. */
export const ALARM_WINDOW = { sliceMs: 10_000, pastSlices: 12 } as const;

export const ALARM_WINDOW_MS = ALARM_WINDOW.sliceMs * ALARM_WINDOW.pastSlices;
