/** What happens to the second of two payments, which a client sends over one connection. */

/** The worker dies before, during or after reading the body, or in the middle of its response. */
export const CRASHES = ["before", "during", "after", "responding"] as const;

export type Crash = (typeof CRASHES)[number];

/** After how many seconds the application's ports close an idle connection. */
export const IDLE_SECONDS = [1, 2, 3, 5] as const;

/**
 * How long a close takes to reach the caller. The application reads nothing meanwhile. On loopback this time is so short
 * that a request would hit it only by chance.
 */
export const CLOSE_DELAY_MS = 400;

export interface Scenario {
  readonly name: string;
  /** The service, which is also the first segment of the path. */
  readonly service: string;
  readonly fault: Crash | "none";
  /** The pause between the two payments. */
  readonly pauseMs: number;
  readonly bodyBytes: number;
}

export const CRASH_SERVICE = "crashing";

export const CRASH_SCENARIOS: readonly Scenario[] = CRASHES.map((fault) => ({
  name: `crash-${fault}`,
  service: CRASH_SERVICE,
  fault,
  pauseMs: 0,
  bodyBytes: fault === "during" ? 300_000 : 100,
}));

export const IDLE_SCENARIOS: readonly Scenario[] = IDLE_SECONDS.map((seconds) => ({
  name: `idle-${seconds}s`,
  service: `idle-${seconds}s`,
  fault: "none",
  pauseMs: seconds * 1_000 + CLOSE_DELAY_MS / 4,
  bodyBytes: 100,
}));

/** The time after which each service closes an idle connection, in milliseconds. */
export const SERVICES: ReadonlyMap<string, number> = new Map([
  [CRASH_SERVICE, 600_000],
  ...IDLE_SECONDS.map((seconds) => [`idle-${seconds}s`, seconds * 1_000] as const),
]);
