import type { ControlPlane } from "./control-plane.ts";
import type { Stage } from "./stage.ts";

/** What a run can replace. */
export interface Replaceable {
  readonly name: string;
  /** Ends it at once, whatever it does. */
  kill(): Promise<unknown>;
}

export interface Drain {
  /** From the start of `weir drain` to its answer. */
  readonly commandMs: number;
  /** What the server says it waited. */
  readonly waitedMs: number;
  /** How many agents it waited for. */
  readonly agentCount: number;
}

/** Longer than agents of a replica that died count. */
const DEADLINE = "60s";

/** Kills on the answer itself, not on the end of the command: that is the earliest a script could. */
export async function drainAndKill(
  stage: Stage,
  plane: Pick<ControlPlane, "address">,
  service: string,
  old: Replaceable,
): Promise<Drain> {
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
