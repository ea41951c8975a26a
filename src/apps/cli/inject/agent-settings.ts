import type { MeshError } from "../../../shared/core/mesh-error.ts";
import { agentConfigFrom } from "../../agent/config.ts";

/** Returns why an agent would reject these settings, if it would. @param settings JSON, with kubelet variables */
export function agentSettingsProblem(settings: string): string | undefined {
  const fileText = settings
    .replaceAll(/\$\((POD|HOST)_IP\)/g, "192.0.2.1")
    .replaceAll(/\$\(\w+\)/g, "pod");
  try {
    agentConfigFrom({ flags: {}, env: {}, fileText });
    return undefined;
  } catch (error) {
    const problems = (error as MeshError).detail.violations ?? [];
    const why = problems.map(({ field, description }) => `${field}: ${description}`).join("; ");
    return why || (error as Error).message;
  }
}
