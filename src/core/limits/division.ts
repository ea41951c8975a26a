/** The demand of some agents for one shared rate, as fractions of that rate. */
export interface Demand {
  readonly total: number;
  readonly agentCount: number;
}

/**
 * An agent's share of a rate. The shares of all agents add up to 1: while the demand is below the rate, each gets its own and
 * an equal part of the rest, and beyond it, each gets a part in proportion to its own.
 *
 * @param own included in `all`
 */
export function shareOf(own: number, { total, agentCount }: Demand): number {
  return Math.min(1, total > 1 ? own / total : own + (1 - total) / agentCount);
}
