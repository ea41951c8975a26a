import { onTestFinished } from "vitest";
import { agentConfigFrom } from "../../../src/apps/agent/config.ts";
import { type RunningAgent, runAgent } from "../../../src/apps/agent/main.ts";
import { scratchFolder } from "../harness/scratch-folder.ts";

/**
 * Runs an agent in this process until the test ends.
 * @param fileText the content of the agent's settings file
 * @param more flags that override the defaults: free ports and an empty state directory
 */
export async function anAgent(
  controlPlane: string,
  fileText = "",
  more: Readonly<Record<string, unknown>> = {},
  softwareVersion = "test",
): Promise<RunningAgent> {
  const any = { listen: "127.0.0.1:0", admin: "127.0.0.1:0", stateDir: scratchFolder() };
  const flags = { controlPlane, ...any, ...more };
  const config = agentConfigFrom({ flags, env: {}, fileText, filePath: "agent.yaml" });
  const agent = await runAgent(config, softwareVersion);
  let stopped: Promise<void> | undefined;
  const stop = () => {
    stopped ??= agent.stop();
    return stopped;
  };
  onTestFinished(stop);
  return { ...agent, stop };
}
