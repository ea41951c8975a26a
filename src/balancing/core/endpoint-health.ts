/** The state machine for one caller's opinion of one endpoint. `nextHealth` makes every transition. */
import { FIRST_TRIAL_MS, LONGEST_EJECTION_MS, trialBackoffMs } from "./ejection-time.ts";

/** An ejection for `connect` ends with a probe. The other causes need a trial request. */
export type FailureCause = "errors" | "silence" | "connect";

export interface EndpointHealth {
  /**
   * - `skipped`: equal instances take the endpoint's requests. Backups do not, because the evidence is weak.
   * - `failed`: the evidence is lasting or certain, so backups take the requests if no equal instance can.
   * - `unproven`: the endpoint's agent is reachable again, and the next request tests its application.
   * - `on-trial`: that request has begun. Further requests avoid the endpoint, in case the application hangs.
   */
  readonly state: "serving" | "skipped" | "failed" | "unproven" | "on-trial";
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

/** The evidence against the endpoint suffices for the state that the event names. */
type Ejected = { readonly type: "skipped" | "failed"; cause: FailureCause; why: string };

export type HealthEvent =
  | Ejected
  | { readonly type: "answered"; readonly beganAtMs: number }
  /** A probe has connected. `isProven` is false if it reached only the endpoint's agent. */
  | { readonly type: "connected"; readonly isProven: boolean }
  /** Expires weak evidence and an unfinished trial. */
  | { readonly type: "reviewed"; readonly arePeersOverloaded: boolean }
  /** `pardoned`: the ejection has lost its purpose, or newer evidence overrides it. */
  | { readonly type: "trial-began" | "peer-recovered" | "pardoned" };

/** The value of `untilMs` for a trial that waits neither for a backoff nor for its share of the requests. */
export const AT_ONCE = Number.NEGATIVE_INFINITY;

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

/** Returns `health` itself if the event changes nothing. */
export function nextHealth(
  health: EndpointHealth,
  event: HealthEvent,
  nowMs: number,
): EndpointHealth {
  switch (event.type) {
    case "skipped":
    case "failed":
      return ejected(health, event, nowMs);
    case "answered":
      // A late response disproves silence. It says nothing about later errors, or about new connections.
      return health.cause === "silence" || event.beganAtMs >= health.sinceMs ? SERVING : health;
    case "connected":
      return connected(health, event.isProven, nowMs);
    case "trial-began":
      return tried(health, nowMs);
    case "peer-recovered":
      return needsTrial(health) ? { ...health, untilMs: AT_ONCE } : health;
    case "pardoned":
      return SERVING;
    case "reviewed":
      return reviewed(health, event.arePeersOverloaded, nowMs);
  }
}

/** Whether the endpoint accepts connections, but is ejected because it fails requests. */
export function needsTrial({ cause }: EndpointHealth): boolean {
  return cause === "errors" || cause === "silence";
}

function connected(health: EndpointHealth, isProven: boolean, nowMs: number): EndpointHealth {
  if (health.cause !== "connect") return health.state === "unproven" && isProven ? SERVING : health;
  if (isProven || health.state === "skipped") return SERVING;
  const why = "its application has not answered since it was unreachable";
  return { ...SERVING, state: "unproven", why, sinceMs: nowMs };
}

function tried(health: EndpointHealth, nowMs: number): EndpointHealth {
  if (health.state === "unproven")
    return { ...health, state: "on-trial", untilMs: nowMs + FIRST_TRIAL_MS };
  const trials = health.trials + 1;
  const untilMs = nowMs + trialBackoffMs(trials);
  return needsTrial(health) ? { ...health, trials, triedAtMs: nowMs, untilMs } : health;
}

function reviewed(health: EndpointHealth, spills: boolean, nowMs: number): EndpointHealth {
  const { state, untilMs, triedAtMs } = health;
  if (state === "failed") return spills === health.spills ? health : { ...health, spills };
  if (untilMs === undefined || nowMs < untilMs) return health;
  if (state === "on-trial") return { ...health, state: "unproven", untilMs: undefined };
  return nowMs - triedAtMs >= 2 * LONGEST_EJECTION_MS ? SERVING : health;
}

function ejected(health: EndpointHealth, event: Ejected, nowMs: number): EndpointHealth {
  const { cause, why } = event;
  // An endpoint that has not recovered from a failure needs no lasting evidence again.
  const state = health.state === "serving" || health.state === "skipped" ? event.type : "failed";
  if (health.cause === "connect" || (health.cause !== undefined && cause !== "connect"))
    return state === health.state ? health : { ...health, state, why };
  const untilMs = cause === "connect" ? undefined : nowMs + FIRST_TRIAL_MS;
  return { ...health, state, cause, why, sinceMs: nowMs, triedAtMs: nowMs, trials: 0, untilMs };
}
