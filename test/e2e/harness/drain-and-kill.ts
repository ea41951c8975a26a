import type { ControlPlane } from "./control-plane.ts";
import type { Stage } from "./stage.ts";

/** An instance that a test can drain and kill. */
export interface KillableInstance {
  readonly name: string;
  /** Kills the instance immediately. */
  kill(): Promise<unknown>;
}

export interface DrainStats {
  /** The time from starting `weir drain` until it printed SAFE. */
  readonly commandMs: number;
  /** The wait time that the server reported. */
  readonly waitedMs: number;
  /** The number of agents for which the drain waited. */
  readonly agentCount: number;
}

/** The drain deadline. It outlasts the drain's wait for the agents of a dead replica. */
const DEADLINE = "60s";

/**
 * Runs `weir drain`, and kills the instance as soon as the command prints SAFE. No script could kill the instance
 * earlier.
 */
export async function drainAndKill(
  stage: Stage,
  plane: Pick<ControlPlane, "address">,
  service: string,
  old: KillableInstance,
): Promise<DrainStats> {
  const startedAt = performance.now();
  let commandMs: number | undefined;
  const args = ["drain", service, old.name, "--server", plane.address, "-o", "json"];
  args.push("--deadline", DEADLINE);
  const { exit, stdout, stderr } = await stage.command(args, (output) => {
    if (commandMs !== undefined || !/"outcome"\s*:\s*"[A-Z_]*SAFE"/.test(output)) return;
    commandMs = performance.now() - startedAt;
    old.kill().catch(() => undefined);
  });
  if (exit !== 0 || commandMs === undefined) {
    throw new Error(`weir drain ${service} ${old.name} ended with ${exit}:\n${stdout}${stderr}`);
  }
  return { commandMs, ...(JSON.parse(stdout) as { waitedMs: number; agentCount: number }) };
}
