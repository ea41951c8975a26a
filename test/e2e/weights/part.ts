import type { Cluster } from "../harness/cluster.ts";
import type { Stage } from "../harness/stage.ts";

/** The result of one part of the weights scenario. */
export interface WeightsPartResult {
  readonly requests: number;
  readonly failures: readonly string[];
  readonly figures: Readonly<Record<string, number>>;
  readonly shortfalls: readonly string[];
}

/** Runs a command against the cluster. @returns its output */
export function runWeirOnCluster(stage: Stage, cluster: Cluster, args: string[]): Promise<string> {
  return stage.commandOutput([...args, "--server", cluster.addresses[0] ?? ""]);
}
