import type { CliContext } from "../context.ts";
import { type AgentAddresses, scheme } from "./program-lines.ts";

type Environment = CliContext["env"];

/** This machine, and the metadata services of clouds, which answer only direct requests from the machine. */
const NEVER_PROXIED = [
  "localhost",
  "127.0.0.1",
  "::1",
  "169.254.169.254",
  "metadata.google.internal",
];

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
  const isProxied = env["http_proxy"] !== undefined || env["HTTP_PROXY"] !== undefined;
  // Few HTTP clients can use a proxy over TLS.
  if (isProxied || agent.isTls || needsToken) return own;
  const excepted = [env["no_proxy"] ?? env["NO_PROXY"] ?? "", ...NEVER_PROXIED];
  const noProxy = excepted.filter((part) => part !== "").join(",");
  // Node's own fetch and http honour these variables only with this setting.
  const forNode = { NODE_USE_ENV_PROXY: env["NODE_USE_ENV_PROXY"] ?? "1" };
  return { ...own, ...forNode, http_proxy: url, no_proxy: noProxy, NO_PROXY: noProxy };
}
