const UNITS_MS = { d: 86_400_000, h: 3_600_000, m: 60_000, s: 1_000, ms: 1 } as const;

const PART = /(\d+(?:\.\d+)?)(ms|s|m|h|d)/g;

/**
 * Parses a duration in a flag, setting or resource: `1500ms`, `30s`, `1.5m`, `1m30s`, `30d`, `0`. @returns
 * milliseconds, or `undefined` if invalid
 */
export function parseDuration(text: string): number | undefined {
  if (text === "0") return 0;
  if (text === "" || text.replace(PART, "") !== "") return undefined;
  let totalMs = 0;
  for (const [, figure, unit] of text.matchAll(PART))
    totalMs += Number(figure) * UNITS_MS[unit as keyof typeof UNITS_MS];
  return totalMs;
}

/** Formats a duration exactly, in a single unit that every release can parse: `15000` becomes `15s`. */
export function formatExactDuration(ms: number): string {
  for (const unit of ["h", "m", "s"] as const)
    if (ms >= UNITS_MS[unit] && ms % UNITS_MS[unit] === 0) return `${ms / UNITS_MS[unit]}${unit}`;
  return `${ms}ms`;
}

/** Formats a duration for display, with at most two units: `12ms`, `4.2s`, `3m12s`, `2h5m`, `3d4h`. */
export function formatDuration(ms: number): string {
  if (ms < 0) return `-${formatDuration(-ms)}`;
  if (ms < 999.5) return `${Math.round(ms)}ms`;
  if (ms < 59_950) return `${Number((ms / 1_000).toFixed(1))}s`;
  const seconds = Math.round(ms / 1_000);
  if (seconds < 3_600) return twoUnits(seconds, 60, "m", "s");
  const minutes = Math.round(seconds / 60);
  if (minutes < 24 * 60) return twoUnits(minutes, 60, "h", "m");
  return twoUnits(Math.round(minutes / 60), 24, "d", "h");
}

function twoUnits(total: number, per: number, large: string, small: string): string {
  const rest = total % per;
  return `${Math.floor(total / per)}${large}${rest === 0 ? "" : `${rest}${small}`}`;
}
