import { proxyVariables } from "../../../core/model/proxy-variables.ts";
import type { CliContext } from "../context.ts";
import { type AgentAddresses, scheme } from "./program-lines.ts";

type Environment = CliContext["env"];

/**
 * The environment of a command: `WEIR_AGENT` holds the agent's URL, and so does `http_proxy`, which makes
 * `http://SERVICE.weir/` work in every language. An `http_proxy` that is already set, even to nothing, is kept.
 *
 * @param needsToken whether the agent requires a token: then `http_proxy` is not set, because it would have to hold the token.
 */
export function commandEnvironment(
  env: Environment,
  agent: AgentAddresses,
  needsToken: boolean,
): Environment {
  // An agent that listens on all addresses is reachable on loopback.
  const address = agent.listenAddress
    .replace(/^0\.0\.0\.0:/, "127.0.0.1:")
    .replace(/^\[::\]:/, "[::1]:");
  const url = `${scheme(agent)}://${address}`;
  const { WEIR_JOIN: _secret, ...inherited } = env;
  const own = { ...inherited, WEIR_AGENT: url };
  // Few HTTP clients can use a proxy over TLS.
  return agent.isTls || needsToken ? own : { ...own, ...proxyVariables(env, url) };
}
