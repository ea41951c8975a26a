import { agentRateShare } from "../../../../routing/core/limits/division.ts";
import type {
  LimitDemand,
  LimitShare,
  RateLimitId,
} from "../../../../routing/core/limits/limit-spec.ts";

/** The request rate that one process wants under a rate limit. The limit may be local or shared between agents. */
export interface ProcessDemand extends LimitDemand {
  readonly rate: number;
  readonly isShared: boolean;
}

export function rateLimitKey({ service, limit, key }: RateLimitId): string {
  return `${service} ${limit} ${key}`;
}

export type AgentDemand = ProcessDemand & { readonly processCount: number };

/** Sums the demand of all processes for each rate limit. The result is keyed by `rateLimitKey`. */
export function sumDemands(all: Iterable<readonly ProcessDemand[]>): Map<string, AgentDemand> {
  const sums = new Map<string, AgentDemand>();
  for (const one of [...all].flat()) {
    const { perSecond = 0, processCount = 0 } = sums.get(rateLimitKey(one)) ?? {};
    sums.set(rateLimitKey(one), {
      ...one,
      perSecond: perSecond + one.perSecond,
      processCount: processCount + 1,
    });
  }
  return sums;
}

/**
 * Divides an agent's part of each rate among its processes, as the control plane divides a rate among agents.
 * @param parts the agent's share of each shared rate, keyed by `rateLimitKey`; a missing entry means 1
 */
export function divideRateLimits(
  own: readonly ProcessDemand[],
  sums: ReadonlyMap<string, AgentDemand>,
  parts: ReadonlyMap<string, number>,
): LimitShare[] {
  return own.map((one) => {
    const { service, limit, key, perSecond, rate } = one;
    const { perSecond: total = perSecond, processCount: agentCount = 1 } =
      sums.get(rateLimitKey(one)) ?? {};
    const part = parts.get(rateLimitKey(one)) ?? 1;
    const share = agentRateShare(perSecond / (rate * part), {
      total: total / (rate * part),
      agentCount,
    });
    return { service, limit, key, share: part * share };
  });
}
