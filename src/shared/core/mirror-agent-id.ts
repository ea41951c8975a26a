import { hash64 } from "./hash.ts";

/**
 * Returns the agent id of all mirrors with the same task. Such mirrors watch the same entries, so a restarted or
 * redundant mirror can answer a drain in place of a lost one.
 */
export function mirrorAgentId(task: string): string {
  return `mirror-${BigInt.asUintN(64, hash64(task)).toString(16).padStart(16, "0")}`;
}

export function isMirrorAgentId(agentId: string): boolean {
  return /^mirror-[0-9a-f]{16}$/.test(agentId);
}
