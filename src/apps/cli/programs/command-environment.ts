import { isLoopback } from "../../../core/model/loopback.ts";
import { MeshError } from "../../../core/model/mesh-error.ts";
import { exceptions, proxyVariables } from "../../../core/model/proxy-variables.ts";
import type { PlacedUpstream } from "../../../core/routing/upstream-places.ts";
import type { CliContext } from "../context.ts";
import { type AgentAddresses, scheme } from "./program-lines.ts";

type Environment = CliContext["env"];

export interface CommandAgent extends AgentAddresses {
  /** Then it is no proxy of the command, because the variable would have to hold the token. */
  readonly needsToken?: boolean;
  readonly upstreams?: { readonly placed: readonly PlacedUpstream[] } | undefined;
}

/**
 * The environment of a command: `WEIR_AGENT` holds the agent's URL, and so do the proxy settings that are not set already.
 * @throws MeshError when an upstream can be reached only by a setting that the agent cannot make
 */
export function commandEnvironment(
  env: Environment,
  agent: CommandAgent,
  command: readonly string[] = [],
): Environment {
  // An agent that listens on all addresses is reachable on loopback.
  const address = agent.listenAddress
    .replace(/^0\.0\.0\.0:/, "127.0.0.1:")
    .replace(/^\[::\]:/, "[::1]:");
  const url = `${scheme(agent)}://${address}`;
  const { WEIR_JOIN: _secret, ...inherited } = env;
  const placed = agent.upstreams?.placed ?? [];
  // The agent forwards to hosts outside the mesh only for clients on loopback. Few clients can use a proxy over TLS.
  const options = { takesTls: isLoopback(address), command };
  const proxies = agent.isTls || agent.needsToken ? {} : proxyVariables(env, url, options);
  const own = { ...inherited, WEIR_AGENT: url, ...proxies };
  if (placed.length === 0 || "https_proxy" in proxies) return own;
  const stranded = placed.find(({ problem }) => problem !== undefined);
  if (stranded !== undefined) throw new MeshError("INVALID_ARGUMENT", unreachable(stranded));
  // Another proxy knows nothing of the mesh.
  return {
    ...own,
    ...exceptions(
      own,
      placed.flatMap(({ names }) => names),
    ),
  };
}

function unreachable({ host, port, problem }: PlacedUpstream): string {
  return (
    `the program cannot call ${host}:${port}: ${problem}, and the agent cannot be its proxy, since another one is set, or since ` +
    "--listen has TLS, a token or no loopback address. Add --capture, or use another port: --upstream SERVICE=127.0.0.1:PORT"
  );
}
