type Environment = Readonly<Record<string, string | undefined>>;

/** This machine, and the metadata services of clouds, which answer only direct requests from the machine. */
const NEVER_PROXIED = [
  "localhost",
  "127.0.0.1",
  "::1",
  "169.254.169.254",
  "metadata.google.internal",
];

/**
 * The variables that make `http://SERVICE.weir/` work in every language. None when `env` sets an `http_proxy`, even to nothing.
 * @param direct further hosts that need no proxy
 */
export function proxyVariables(
  env: Environment,
  agentUrl: string,
  direct: readonly string[] = [],
): Record<string, string> {
  if (env["http_proxy"] !== undefined || env["HTTP_PROXY"] !== undefined) return {};
  const excepted = [env["no_proxy"] ?? env["NO_PROXY"] ?? "", ...NEVER_PROXIED, ...direct];
  const noProxy = excepted.filter((part) => part !== "").join(",");
  // Node's own fetch and http honour these variables only with this setting.
  const forNode = { NODE_USE_ENV_PROXY: env["NODE_USE_ENV_PROXY"] ?? "1" };
  return { ...forNode, http_proxy: agentUrl, no_proxy: noProxy, NO_PROXY: noProxy };
}
