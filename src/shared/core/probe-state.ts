/**
 * Hysteresis for active probes: only several equal results in a row change the state.
 *
 *     unproven --first success--> healthy --`fall` failures in a row--> unhealthy
 *                                    ^------`rise` successes in a row------'
 */

export interface ProbeThresholds {
  /** Consecutive successes that make an unhealthy instance healthy. */
  readonly rise: number;
  /** Consecutive failures that make a healthy instance unhealthy. */
  readonly fall: number;
}

/** `fall` is higher than `rise`, because a wrong ejection costs capacity, while a late ejection costs only a retry. */
export const DEFAULT_PROBE_THRESHOLDS: ProbeThresholds = { rise: 2, fall: 3 };

export interface ProbeState {
  readonly isHealthy: boolean;
  /** False until the first success. A starting process is expected to fail; its first success makes it healthy. */
  readonly isProven: boolean;
  /** The number of consecutive results that contradict `isHealthy`. */
  readonly contrary: number;
}

/** Unhealthy until the first success, so that a process that is still starting receives no requests. */
export const STARTING_PROBE_STATE: ProbeState = Object.freeze({
  isHealthy: false,
  isProven: false,
  contrary: 0,
});

/** The initial state of an instance that is known to be healthy before its first probe. */
export const HEALTHY_PROBE_STATE: ProbeState = Object.freeze({
  isHealthy: true,
  isProven: true,
  contrary: 0,
});

export function nextProbeState(
  state: ProbeState,
  succeeded: boolean,
  thresholds: ProbeThresholds = DEFAULT_PROBE_THRESHOLDS,
): ProbeState {
  if (!state.isProven) return { isHealthy: succeeded, isProven: succeeded, contrary: 0 };
  if (succeeded === state.isHealthy) return { ...state, contrary: 0 };

  const contrary = state.contrary + 1;
  const needed = state.isHealthy ? thresholds.fall : thresholds.rise;
  return contrary < needed
    ? { ...state, contrary }
    : { isHealthy: succeeded, isProven: true, contrary: 0 };
}
