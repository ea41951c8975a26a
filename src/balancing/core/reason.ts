import type { EndpointLoad } from "./endpoint-load.ts";
import type { PolicyName } from "./policy.ts";

/** Why an endpoint gets no requests or fewer requests, or is used only as a last resort. */
export interface AvoidanceReason {
  /**
   * `unix-socket`: the agent's settings forbid the socket. `port`: the configured port is missing, so requests fail.
   * `weight`: the weight is 0. `subset`: outside the agent's subset. `loopback`: a loopback address on another machine.
   * `strict-mode`: the endpoint does not accept TLS. `errors`, `slow`: the endpoint gets less than its share.
   * `operations`: the operations that the endpoint fails go elsewhere. `moved`: all requests have followed them.
   * `kubernetes`: the Kubernetes Service directs this pod's requests elsewhere.
   */
  readonly by:
    | "unix-socket"
    | "loopback"
    | "strict-mode"
    | "port"
    | "unhealthy"
    | "draining"
    | "ejected"
    | "weight"
    | "subset"
    | "priority"
    | "errors"
    | "slow"
    | "operations"
    | "moved"
    | "kubernetes";
  readonly why: string;
}

/** The conditions that make `selectLevels` prefer other endpoints, worst first. */
const FLAWS = [
  {
    by: "draining",
    has: ({ endpoint }: EndpointLoad) => endpoint.state === "draining",
    what: () => "it is draining",
    better: ", and other endpoints can take its requests",
  },
  {
    by: "ejected",
    has: ({ ejection }: EndpointLoad) => ejection !== undefined,
    what: whyEjected,
    better: "",
  },
  {
    by: "weight",
    has: ({ endpoint }: EndpointLoad) => endpoint.weight === 0,
    what: () => "its weight is 0",
    better: ", and other endpoints have a higher one",
  },
] as const;

/** @param candidate any endpoint that currently receives requests, for comparison with `load` */
export function whyNotCandidate(
  load: EndpointLoad,
  candidate: EndpointLoad | undefined,
  nowMs: number,
): AvoidanceReason {
  const { state, priority, isInMaintenance } = load.endpoint;
  if (isInMaintenance) return { by: "draining", why: "it is in maintenance" };
  if (state === "unhealthy") {
    return { by: "unhealthy", why: "its health probe fails, or it reported itself unhealthy" };
  }
  const flaw = FLAWS.find(({ has }) => has(load) && !(candidate && has(candidate)));
  if (flaw !== undefined) return { by: flaw.by, why: flaw.what(load, nowMs) + flaw.better };
  const why = `its priority is ${priority}, and endpoints with a lower number can serve`;
  return { by: "priority", why };
}

/** Explains why a candidate is used only as a last resort; `undefined` for an ordinary candidate. */
export function whyLastResort(load: EndpointLoad, nowMs: number): AvoidanceReason | undefined {
  const flaw = FLAWS.find(({ has }) => has(load));
  return flaw && { by: flaw.by, why: `${flaw.what(load, nowMs)}; no other endpoint is better` };
}

/** The scores of `EndpointScorer` that each policy uses. "speed" means both the error score and the speed score. */
const SCORED: { readonly [Name in PolicyName]?: "errors" | "speed" } = {
  least_request: "errors",
  least_request_full_scan: "errors",
  peak_ewma: "speed",
  adaptive: "speed",
};

/** A score must be below this factor to be reported as a reason. */
const NOTABLE_FACTOR = 0.7;

/** Explains why a policy gives an ordinary candidate less than its share, regardless of its load. */
export function whyAvoided(load: EndpointLoad, policy: PolicyName): AvoidanceReason | undefined {
  const scored = SCORED[policy];
  if (scored !== undefined && load.reliability < NOTABLE_FACTOR) {
    const percent = Math.round(100 * load.errors.value);
    const why = `${percent} % of its recent requests failed or were refused (4xx), more than at other endpoints`;
    return { by: "errors", why };
  }
  if (scored !== "speed" || load.likelySpeed >= NOTABLE_FACTOR) return undefined;
  return { by: "slow", why: "it responds more slowly than other endpoints" };
}

function whyEjected({ ejection }: EndpointLoad, nowMs: number): string {
  if (ejection === undefined) return "";
  const { why, untilMs } = ejection;
  if (untilMs === undefined) return `this agent cannot connect to it: ${why}`;
  if (untilMs <= nowMs) return `${why}: it returns when a trial request succeeds`;
  return `${why}: its next scheduled trial is in ${((untilMs - nowMs) / 1_000).toFixed(1)} s`;
}
