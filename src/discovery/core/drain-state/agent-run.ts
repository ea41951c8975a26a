/** Separates the agent id from the run id. Agent ids cannot contain this character. */
const SEPARATOR = "#";

/**
 * Returns an id for one run of an agent. Machines with the same host name may give their agents the same id, and a
 * drain must not confuse a connected agent with a disconnected one.
 * @param runId empty if the agent sends none, in which case the agent id is used alone.
 */
export function agentRunKey(agentId: string, runId = ""): string {
  return runId === "" ? agentId : `${agentId}${SEPARATOR}${runId}`;
}

/** @param run a result of `agentRunKey` */
export function agentIdOf(run: string): string {
  const end = run.indexOf(SEPARATOR);
  return end < 0 ? run : run.slice(0, end);
}
