import type { EndpointLoad } from "./endpoint-load.ts";
import type { PolicyName } from "./policy.ts";

/** Why an endpoint gets no requests, or would get none if there were a better one. */
export interface Reason {
  /**
   * `unix-socket`: it is at one that the agent's settings do not allow. `port`: it lacks the port that they name; it is picked
   * all the same, and the request fails. `weight`: of 0. `subset`: the agent uses only some endpoints.
   * `loopback`: it is at that of another machine. `strict-mode`: it takes no TLS. `errors`, `slow`: it gets requests, but less than its share.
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
    | "slow";
  /** For people. */
  readonly why: string;
}

/** What makes `selectCandidates` prefer other endpoints, the worst first. */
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

/** Why an endpoint is no candidate. @param candidate any one; `undefined` when there is none */
export function whyNoCandidate(
  load: EndpointLoad,
  candidate: EndpointLoad | undefined,
  nowMs: number,
): Reason {
  const { state, priority } = load.endpoint;
  if (state === "unhealthy") {
    return { by: "unhealthy", why: "its health probe fails, or it reported itself unhealthy" };
  }
  const flaw = FLAWS.find(({ has }) => has(load) && !(candidate && has(candidate)));
  if (flaw !== undefined) return { by: flaw.by, why: flaw.what(load, nowMs) + flaw.better };
  const why = `its priority is ${priority}, and endpoints with a lower number can serve`;
  return { by: "priority", why };
}

/** What is wrong with a candidate that gets requests for want of better ones; `undefined` for an ordinary one. */
export function whyLastResort(load: EndpointLoad, nowMs: number): Reason | undefined {
  const flaw = FLAWS.find(({ has }) => has(load));
  return flaw && { by: flaw.by, why: `${flaw.what(load, nowMs)}; no other endpoint is better` };
}

/** Policies that go by what `Scorekeeper` found: by errors alone, or also by speed. */
const SCORED: { readonly [Name in PolicyName]?: "errors" | "speed" } = {
  least_request: "errors",
  least_request_full_scan: "errors",
  peak_ewma: "speed",
  adaptive: "speed",
};

/** A smaller loss of weight needs no explanation. */
const NOTABLE_FACTOR = 0.7;

/** Why a policy gives an ordinary candidate less than its share, whatever its load. */
export function whyAvoided(load: EndpointLoad, policy: PolicyName): Reason | undefined {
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
  return `${why}: it gets requests again in ${(Math.max(0, untilMs - nowMs) / 1_000).toFixed(1)} s`;
}
