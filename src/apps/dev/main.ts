import type { SettingsReloadResult } from "../../shared/config/reload.ts";
import type { CompatListenerAddresses } from "../../shared/core/compat-listeners.ts";
import { MeshError } from "../../shared/core/mesh-error.ts";
import { pause } from "../../shared/timing/pause.ts";
import { systemClock } from "../../shared/timing/system-clock.ts";
import { type RunningAgent, runAgent } from "../agent/main.ts";
import { runServer } from "../control-plane/main.ts";
import type { DevConfig } from "./config.ts";

const CONNECTION_POLL_MS = 20;

export interface RunningDev {
  readonly server: {
    readonly grpcAddress: string;
    readonly adminAddress: string;
    readonly compatListeners: CompatListenerAddresses;
    readonly isTls: boolean;
  };
  readonly agent: Pick<RunningAgent, "listenAddress" | "adminAddress" | "movedPorts" | "isTls">;
  /** Rereads tokens and certificates, and applies the agent's new settings. @throws MeshError if a file is invalid */
  reload(wanted: DevConfig): Promise<SettingsReloadResult>;
  /** Stops the agent first, so that it can deregister. */
  stop(): Promise<void>;
}

/** If the agent cannot start, the control plane is stopped too. */
export async function runDev(
  config: DevConfig,
  softwareVersion: string,
  signal?: AbortSignal,
): Promise<RunningDev> {
  const server = await runServer(config.server, softwareVersion, signal).catch((error: unknown) => {
    // In `weir dev`, --listen and --admin belong to the agent, so name the server's flags instead.
    if (error instanceof Error)
      error.message = error.message.replace(/ with --(listen|admin)/, " with --server-$1");
    throw error;
  });
  try {
    // With port 0, the address is known only once the server runs.
    const agent = await runAgent(
      { ...config.agent, controlPlane: [server.grpcAddress] },
      softwareVersion,
      // A script that starts everything at once may have given the default ports to another agent.
      { signal, movesDefaultPorts: true },
    );
    if (server.isInitialised) await checkAdmitted(agent, config, server.stateDir ?? "");
    return {
      server,
      agent,
      reload(wanted) {
        server.reload(wanted.server);
        return agent.reload({ ...wanted.agent, controlPlane: [server.grpcAddress] });
      },
      async stop() {
        await agent.stop();
        await server.stop();
      },
    };
  } catch (error) {
    await server.stop();
    throw error;
  }
}

/** Waits for the agent's first attempt to connect to a secured control plane. @throws MeshError after stopping the agent */
async function checkAdmitted(
  agent: RunningAgent,
  config: DevConfig,
  stateDir: string,
): Promise<void> {
  while (!agent.connection.isConnected && agent.connection.problem === "")
    await pause(systemClock, CONNECTION_POLL_MS);
  const { isConnected, isRefused, address, problem } = agent.connection;
  if (isConnected) return;
  await agent.stop();
  // Only an agent that does not even use TLS is known to fail for lack of an identity.
  const { ca, cert } = config.agent.controlPlaneTls;
  if (agent.isJoined || (ca ?? cert) !== undefined)
    throw new MeshError(
      isRefused ? "INVALID_ARGUMENT" : "UNREACHABLE",
      `the agent of \`weir dev\` cannot connect to its secured control plane at ${address}: ${problem}`,
    );
  throw new MeshError(
    "INVALID_ARGUMENT",
    `\`weir init\` has secured ${stateDir}, and the agent of \`weir dev\` cannot connect without an identity. ` +
      `Run \`weir server --state-dir ${stateDir}\` instead, or give \`weir dev\` another --state-dir`,
  );
}
