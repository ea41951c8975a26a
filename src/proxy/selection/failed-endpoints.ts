import type { EndpointLoad } from "../../balancing/core/endpoint-load.ts";

/**
 * Why an endpoint did not serve a request:
 * - `busy`: it is overloaded or still connecting, which never justifies a backup.
 * - `failed`: it returned an error or broke the connection, as working instances occasionally do.
 * - `down`: it takes no connections.
 */
export type Setback = "busy" | "failed" | "down";

/** The endpoints that did not serve one request. Immutable, so that requests without a failure share one instance. */
export interface FailedEndpoints {
  /** The request prefers equal instances to these. The latest comes last. */
  readonly tried: readonly EndpointLoad[];
  /** The request prefers even a backup, a fallback or a standby group to these. */
  readonly spent: readonly EndpointLoad[];
  /** The request could not connect to these. */
  readonly down: readonly EndpointLoad[];
  /** The endpoint of the request's first `failed` attempt. */
  readonly firstFailed: EndpointLoad | undefined;
}

export const NO_FAILURES: FailedEndpoints = {
  tried: [],
  spent: [],
  down: [],
  firstFailed: undefined,
};

/** @param isLastChance whether only one attempt remains, so that a single failure must justify a backup */
export function withSetback(
  { tried, spent, down, firstFailed }: FailedEndpoints,
  load: EndpointLoad,
  setback: Setback,
  isLastChance: boolean,
): FailedEndpoints {
  const isRepeated = setback === "failed" && (firstFailed !== undefined || isLastChance);
  return {
    tried: [...tried.filter((one) => one !== load), load],
    spent: isRepeated || setback === "down" ? [...spent, firstFailed ?? load, load] : spent,
    down: setback === "down" ? [...down, load] : down,
    firstFailed: firstFailed ?? (setback === "failed" ? load : undefined),
  };
}

/** Adds endpoints that are known to fail the request, so that it prefers even a backup to them. */
export function withAvoided(
  failures: FailedEndpoints,
  avoided: readonly EndpointLoad[],
): FailedEndpoints {
  return { ...withUnready(failures, avoided, []), spent: [...failures.spent, ...avoided] };
}

/** Adds the endpoints to which a caller with its own connections is not connected. @param down a part of `unready` */
export function withUnready(
  failures: FailedEndpoints,
  unready: readonly EndpointLoad[],
  down: readonly EndpointLoad[],
): FailedEndpoints {
  return {
    ...failures,
    tried: [...failures.tried.filter((one) => !unready.includes(one)), ...unready],
    spent: [...failures.spent, ...down],
    down: [...failures.down, ...down],
  };
}
