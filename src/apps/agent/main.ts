/** The entry points of `weir agent` and `weir capture`. README.md describes the roles and their lifecycle. */
import { MeshError } from "../../shared/core/mesh-error.ts";
import { startWithCleanup } from "../../shared/process/cleanup-stack.ts";
import type { RunningAgent as Running } from "./application/running-agent.ts";
import type { AgentConfig } from "./config.ts";
import { applyProcessLimits } from "./runtime/io/process-limits.ts";
import { openRuntime } from "./runtime/open-runtime.ts";
import { type AgentStartOptions, startStandalone } from "./standalone/start-standalone.ts";

export type RunningAgent = Running;

/** Starts a standalone agent or a sidecar. The code of the other roles is loaded only when needed. @throws MeshError */
export function runAgent(
  config: AgentConfig,
  softwareVersion = "unknown",
  options: AgentStartOptions = {},
): Promise<RunningAgent> {
  return startWithCleanup(options.signal, async (cleanup) => {
    if (config.role === "machine")
      throw new MeshError("INVALID_ARGUMENT", "the setting programs works only with `weir agent`");
    if (config.role === "docker")
      throw new MeshError("INVALID_ARGUMENT", "the setting docker works only with `weir agent`");
    const program = config.role === "standalone" ? options.command?.[0] : undefined;
    const name = { address: config.listen, program };
    const runtime = await openRuntime(config, softwareVersion, name, cleanup);
    const agent =
      config.role === "standalone"
        ? await startStandalone(config, runtime, options, cleanup)
        : await (await import("./sidecar/start-sidecar.ts")).startPodAgent(
            config,
            runtime,
            cleanup,
          );
    applyProcessLimits(runtime);
    return agent;
  });
}

/** Installs the nftables rules of `--capture` for an agent that runs without privileges. @throws MeshError */
export async function runCapture(config: AgentConfig): Promise<void> {
  const { installPermanentCapture: captureFor } = await import("./upstreams/upstreams.ts");
  for (const one of config.role === "machine" ? config.programs : [config])
    await captureFor(one, config.role === "sidecar");
}
