import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import type { ControlPlane } from "./control-plane.ts";
import type { Stage } from "./stage.ts";

/** Runs `weir policy apply`. @param balancing a string or an object, as in a policy file */
export async function applyPolicy(
  stage: Stage,
  plane: ControlPlane,
  service: string,
  balancing: string | object,
): Promise<void> {
  const file = join(stage.directory, `${service}-policy.json`);
  await writeFile(file, JSON.stringify({ service, balancing }));
  await stage.commandOutput(["policy", "apply", "-f", file, "--server", plane.address]);
}
