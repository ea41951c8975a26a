/** The entry points of `weir agent` and `weir capture`. README.md describes the roles and their lifecycle. */

import { MeshError } from "../../shared/core/mesh-error.ts";
import { startWithCleanup } from "../../shared/process/cleanup-stack.ts";
import type { RunningAgent as Running } from "./application/running-agent.ts";
import type { AgentConfig } from "./config.ts";
import { applyProcessLimits } from "./runtime/io/process-limits.ts";
import { openRuntime } from "./runtime/open-runtime.ts";
import { withOwnNames } from "./runtime/own-names.ts";
import { type AgentStartOptions, startStandalone } from "./standalone/start-standalone.ts";

export type RunningAgent = Running;

/** Starts a standalone agent or a sidecar. The code of the other roles is loaded only when needed. @throws MeshError */
export function runAgent(
  given: AgentConfig,
  softwareVersion = "unknown",
  options: AgentStartOptions = {},
): Promise<RunningAgent> {
  return startWithCleanup(options.signal, async (cleanup) => {
    if (given.role === "machine")
      throw new MeshError("INVALID_ARGUMENT", "the setting programs works only with `weir agent`");
    if (given.role === "docker")
      throw new MeshError("INVALID_ARGUMENT", "the setting docker works only with `weir agent`");
    const program = given.role === "standalone" ? options.command?.[0] : undefined;
    const name = { address: given.listen, program };
    const runtime = await openRuntime(given, softwareVersion, name, cleanup);
    const identity = runtime.joined?.identity ?? options.identity;
    const config = withOwnNames(given, identity);
    const agent =
      config.role === "standalone"
        ? await startStandalone(config, runtime, options, cleanup)
        : await (await import("./sidecar/start-sidecar.ts")).startPodAgent(
            config,
            runtime,
            cleanup,
          );
    applyProcessLimits(runtime);
    const { reload } = agent;
    agent.reload = async (wanted) => reload(withOwnNames(wanted, identity, config));
    return agent;
  });
}

/** Installs the nftables rules of `--capture`, and those of a pod, for an agent that runs without privileges. @throws MeshError */
export async function runCapture(config: AgentConfig): Promise<void> {
  if (config.role === "sidecar") {
    await (await import("./sidecar/io/port-redirects.ts")).installRedirects(config);
    if (!config.capture) return;
  }
  const { installPermanentCapture: captureFor } = await import("./upstreams/upstreams.ts");
  for (const one of config.role === "machine" ? config.programs : [config])
    await captureFor(one, config.role === "sidecar");
}
