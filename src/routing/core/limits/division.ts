/** The combined demand of several agents for one shared rate. `total` is a fraction of that rate. */
export interface CombinedDemand {
  readonly total: number;
  readonly agentCount: number;
}

/**
 * Returns an agent's share of a rate; the shares of all agents sum to 1. Below the rate, each agent gets its demand
 * plus an equal part of the remainder. Above the rate, shares are proportional to demand.
 * @param own the agent's demand, which is included in `total`
 */
export function agentRateShare(own: number, { total, agentCount }: CombinedDemand): number {
  return Math.min(1, total > 1 ? own / total : own + (1 - total) / agentCount);
}
