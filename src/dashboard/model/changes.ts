import type { OperatorChange } from "./command-line.ts";
import { formatCount } from "./format-stats.ts";
import type { InstanceState } from "./instances.ts";

type Instance = Pick<InstanceState, "state" | "whyUnused" | "maintenance"> & {
  readonly id: string;
};

/** The response to `POST /drain`. */
export interface DrainAnswer {
  readonly outcome: string;
  readonly agentCount: number;
  readonly pending: readonly { readonly agentId: string; readonly detail: string }[];
}

export const MAX_WEIGHT = 10_000;

/** @returns `undefined` unless the text is a whole number from 0 to `MAX_WEIGHT`, in plain digits */
export function parseWeight(text: string): number | undefined {
  const isWeight = /^\d+$/.test(text.trim()) && Number(text) <= MAX_WEIGHT;
  return isWeight ? Number(text) : undefined;
}

/** Returns what an operator must know before a change; `undefined` if the change has only its usual effect. */
export function warningBefore(
  change: OperatorChange,
  instances: readonly Instance[],
): string | undefined {
  if (change.verb === "policy" || change.verb === "weight") return undefined;
  const own = instances.find(({ id }) => id === change.instance);
  if (own === undefined) return undefined;
  if (change.verb === "undrain") return own.maintenance && undrainWarning(own.maintenance);
  const hasOther = instances.some(
    (one) => one !== own && (one.state === "healthy" || one.state === "suspect"),
  );
  if (hasOther) return undefined;
  return change.verb === "drain"
    ? "No other instance of this service is ready. Callers that have no fallback keep sending requests to a drained instance, as a last resort, until another instance is ready."
    : "No other instance of this service is ready, so its requests may fail after the eviction.";
}

function undrainWarning({ machine }: NonNullable<Instance["maintenance"]>): string {
  return machine === undefined
    ? "The instance is in maintenance. Undraining it also ends the maintenance."
    : `The instance's machine is in maintenance, so the instance cannot be undrained. \`weir maintenance end ${machine}\` ends the maintenance.`;
}

const GONE = "The instance is no longer registered.";

/** @param now the instance as the server lists it after the drain's wait has ended */
export function drainOutcome(answer: DrainAnswer, now: Instance | undefined): string {
  if (now !== undefined && now.state !== "draining")
    return "The drain was cancelled, or the instance has restarted. It is not safe to stop.";
  if (answer.outcome === "safe")
    return `Safe to stop: ${formatCount(answer.agentCount, "agent")} stopped using the instance.`;
  if (now === undefined) return GONE;
  const [first] = answer.pending;
  const why = first === undefined ? "" : ` ${first.agentId}: ${first.detail}.`;
  return `The instance is not yet safe to stop after 30 seconds.${why} The drain continues.`;
}

/** @param now the instance as the server lists it after the undrain */
export function undrainOutcome(now: Instance | undefined): string {
  if (now === undefined) return GONE;
  if (now.state === "draining") return "The instance is draining again.";
  const done = "The drain is cancelled";
  if (now.state === "suspect") return `${done}, but the instance sends no heartbeats.`;
  if (now.state === "unhealthy")
    return `${done}, but the instance gets no requests, because its health check is failing.`;
  return now.whyUnused === undefined
    ? `${done}. Callers may use the instance again.`
    : `${done}, but the instance gets no requests: ${now.whyUnused}.`;
}
