import { encode } from "dns-packet";
import { MESH_DOMAIN } from "../../../../routing/core/match.ts";
import type { Log } from "../../../../shared/log/log.ts";
import { repeatEvery } from "../../../../shared/timing/repeat.ts";
import { systemClock as clock } from "../../../../shared/timing/system-clock.ts";
import { DNS_PORT } from "../core/bridge-rules.ts";
import { EngineFollower } from "../engine-follower.ts";
import { DockerEngine } from "../io/engine.ts";
import { forwardDnsQuery } from "../io/forward-dns.ts";
import { HostProcesses } from "../io/host-processes.ts";
import { StopGuard } from "./stop-guard.ts";

/** How often the guard checks whether Weir has been uninstalled. */
const UNINSTALL_CHECK_MS = 5_000;

interface StopGuardOptions {
  readonly engineSocket: string;
  /** The agent's address on the bridge. */
  readonly gateway: string;
  readonly log: Log;
  /** Default: those of `/proc`. */
  readonly processes?: HostProcesses;
}

/** @returns a function that completes the pending stops, and then ends the guard */
export function runStopGuard({
  engineSocket,
  gateway,
  log,
  processes = new HostProcesses(),
}: StopGuardOptions): () => Promise<void> {
  const engine = new DockerEngine(engineSocket);
  const deps = { clock, log, engine, processes };
  const guard = new StopGuard({ ...deps, isAgentResponding: () => isAgentResponding(gateway) });
  const follower = new EngineFollower({ ...deps, onChange: guard.update.bind(guard) });
  void follower.start();
  // The guard outlives the agent, because labelled containers can start for as long as the network exists.
  const removeIfUnused = async (): Promise<void> => {
    const id = processes.ownContainerId();
    if (id !== undefined && guard.isIdle && !(await engine.hasNetwork())) await engine.remove(id);
  };
  // The follower reports an engine that fails.
  const stopChecking = repeatEvery(
    clock,
    UNINSTALL_CHECK_MS,
    () => void removeIfUnused().catch(() => undefined),
  );
  return async () => {
    stopChecking();
    await guard.finish();
    follower.stop();
    engine.close();
  };
}

/** Asks the DNS port, which has a fixed number in every agent. A refusal is a response too, and one packet may get lost. */
async function isAgentResponding(gateway: string): Promise<boolean> {
  const query = encode({ type: "query", questions: [{ type: "A", name: MESH_DOMAIN }] });
  const server = `${gateway}:${DNS_PORT}`;
  return (await forwardDnsQuery(query, "udp", [server, server])) !== undefined;
}
