import type { ApplicationConfig } from "../application/config.ts";
import type { PortChoice } from "../application/main.ts";

/** What decides about an agent's ports, apart from its settings. */
export interface Circumstances {
  readonly hasCommand: boolean;
  readonly hasIdentity: boolean;
  /** Whether the agent left the default request port to another process at its first start. */
  readonly hasYielded?: boolean;
}

/**
 * Decides which ports an agent may replace with free ones.
 *
 * Ports from a flag or a file are fixed, because other programs rely on them. For an agent with a command, `WEIR_*` variables
 * count as defaults: they often apply to a whole machine, and the command finds its agent through its own environment.
 *
 * The request port lends the agent's identity to every local caller. An agent with an identity therefore leaves the default port
 * to others if it has a command or has left the port before, and insists on the port if it exists only for callers that expect it there.
 */
export function choosePorts(
  config: ApplicationConfig,
  { hasCommand, hasIdentity, hasYielded = false }: Circumstances,
): PortChoice {
  const sourceOf = (name: string): string =>
    config.sources.find((one) => one.name === name)?.source ?? "";
  const isMovable = (name: string): boolean =>
    sourceOf(name) === "default" || (hasCommand && sourceOf(name).startsWith("WEIR_"));
  const choice = {
    listen: config.listen,
    mayMoveListen: isMovable("listen"),
    mayMoveAdmin: isMovable("admin"),
  };
  if (!hasIdentity || sourceOf("listen") !== "default") return choice;
  if (hasCommand || hasYielded) return { ...choice, listen: "127.0.0.1:0" };
  return { ...choice, mayMoveListen: config.instances.length > 0 };
}
