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
export async function runWeirOnCluster(
  stage: Stage,
  cluster: Cluster,
  args: string[],
): Promise<string> {
  const { exit, stdout, stderr } = await stage.command([
    ...args,
    "--server",
    cluster.addresses[0] ?? "",
  ]);
  if (exit !== 0) throw new Error(`weir ${args.join(" ")} ended with ${exit}: ${stderr}`);
  return stdout;
}
