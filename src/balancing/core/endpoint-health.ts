/** The state machine for one caller's opinion of one endpoint. `nextHealth` makes every transition. */
import { ejectionMs, LONGEST_EJECTION_MS } from "./ejection-time.ts";

/**
 * - `skipped`: equal instances take the endpoint's requests. Backups do not, because the evidence is weak.
 * - `failed`: the evidence is lasting or certain, so backups take the requests if no equal instance can.
 * - `unproven`: the endpoint's agent is reachable again, and the next request tests its application.
 * - `on-trial`: that request has begun. Further requests avoid the endpoint, in case the application hangs.
 */
export type HealthState = "serving" | "skipped" | "failed" | "unproven" | "on-trial";

/** An ejection for `connect` ends with a probe. The other causes need a trial request. */
export type FailureCause = "errors" | "silence" | "connect";

export interface EndpointHealth {
  readonly state: HealthState;
  readonly cause: FailureCause | undefined;
  /** Whether backups take the endpoint's share although equal instances remain, because those are overloaded. */
  readonly spills: boolean;
  /** The evidence, for operators. */
  readonly why: string;
  /** When the ejection began, or when the endpoint became `unproven`. */
  readonly sinceMs: number;
  /** When the latest scheduled trial, or else the ejection, began. */
  readonly triedAtMs: number;
  readonly trials: number;
  /** The earliest time of the next scheduled trial; `undefined` if none is scheduled. */
  readonly untilMs: number | undefined;
}

export type HealthEvent =
  /** The evidence against the endpoint suffices for the state that the event names. */
  | { readonly type: "skipped" | "failed"; readonly cause: FailureCause; readonly why: string }
  | { readonly type: "answered"; readonly beganAtMs: number }
  /** A probe has connected. `isProven` is false if it reached only the endpoint's agent. */
  | { readonly type: "connected"; readonly isProven: boolean }
  | { readonly type: "trial-began"; readonly maxBackoffMs: number }
  | { readonly type: "peer-recovered" }
  | { readonly type: "peers-reviewed"; readonly areOverloaded: boolean }
  /** The ejection has lost its purpose, or newer evidence overrides it. */
  | { readonly type: "pardoned" }
  | { readonly type: "time-passed" };

/** The value of `untilMs` for a trial that waits neither for a backoff nor for its share of the requests. */
export const AT_ONCE = Number.NEGATIVE_INFINITY;

/** Failing programs recover more slowly than starting ones, so trials begin at the third step of the backoff: 4 s. */
const FIRST_STEP = 3;

/** Weak evidence expires if no trial has renewed it for this long. */
const SKIP_EXPIRY_MS = 2 * LONGEST_EJECTION_MS;

export const SERVING: EndpointHealth = {
  state: "serving",
  cause: undefined,
  spills: false,
  why: "",
  sinceMs: Number.NEGATIVE_INFINITY,
  triedAtMs: Number.NEGATIVE_INFINITY,
  trials: 0,
  untilMs: undefined,
};

/** Needs no jitter, because each caller sees failures at different times. @param trials the trials so far */
export function trialBackoffMs(trials: number): number {
  return ejectionMs(FIRST_STEP + trials, () => 0);
}

/** Returns `health` itself if the event changes nothing. */
export function nextHealth(
  health: EndpointHealth,
  event: HealthEvent,
  nowMs: number,
): EndpointHealth {
  switch (event.type) {
    case "skipped":
    case "failed":
      return ejected(health, event.type, event.cause, event.why, nowMs);
    case "answered":
      // A late response disproves silence. It says nothing about later errors, or about new connections.
      return health.cause === "silence" || event.beganAtMs >= health.sinceMs ? SERVING : health;
    case "connected":
      return connected(health, event.isProven, nowMs);
    case "trial-began":
      return tried(health, event.maxBackoffMs, nowMs);
    case "peer-recovered":
      return health.untilMs === undefined || health.state === "on-trial"
        ? health
        : { ...health, untilMs: AT_ONCE };
    case "peers-reviewed":
      return health.state === "failed" && health.spills !== event.areOverloaded
        ? { ...health, spills: event.areOverloaded }
        : health;
    case "pardoned":
      return SERVING;
    case "time-passed":
      return aged(health, nowMs);
  }
}

function ejected(
  health: EndpointHealth,
  state: "skipped" | "failed",
  cause: FailureCause,
  why: string,
  nowMs: number,
): EndpointHealth {
  if (health.cause === undefined) {
    const untilMs = cause === "connect" ? undefined : nowMs + trialBackoffMs(0);
    // An endpoint that has not recovered from a failure needs no lasting evidence again.
    const next = health.state === "serving" ? state : "failed";
    return {
      ...health,
      state: next,
      cause,
      why,
      sinceMs: nowMs,
      triedAtMs: nowMs,
      trials: 0,
      untilMs,
    };
  }
  const worst = health.state === "failed" ? "failed" : state;
  if (cause === "connect" && health.cause !== "connect")
    return ejected({ ...SERVING, spills: health.spills }, worst, cause, why, nowMs);
  return worst === health.state ? health : { ...health, state: worst, why };
}

function connected(health: EndpointHealth, isProven: boolean, nowMs: number): EndpointHealth {
  if (health.state === "unproven" && isProven) return SERVING;
  if (health.cause !== "connect") return health;
  if (isProven || health.state === "skipped") return SERVING;
  const why = "its application has not answered since it was unreachable";
  return { ...SERVING, state: "unproven", why, sinceMs: nowMs };
}

function tried(health: EndpointHealth, maxBackoffMs: number, nowMs: number): EndpointHealth {
  if (health.state !== "unproven" && health.untilMs === undefined) return health;
  const isUnproven = health.cause === undefined;
  const trials = health.trials + 1;
  const backoffMs = trialBackoffMs(isUnproven ? health.trials : trials);
  return {
    ...health,
    state: isUnproven ? "on-trial" : health.state,
    trials,
    triedAtMs: nowMs,
    untilMs: nowMs + Math.min(maxBackoffMs, backoffMs),
  };
}

function aged(health: EndpointHealth, nowMs: number): EndpointHealth {
  const { state, untilMs, triedAtMs } = health;
  if (untilMs === undefined || nowMs < untilMs) return health;
  if (state === "on-trial") return { ...health, state: "unproven", untilMs: undefined };
  return state === "skipped" && nowMs - triedAtMs >= SKIP_EXPIRY_MS ? SERVING : health;
}
