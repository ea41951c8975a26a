import type { ApplicationConfig } from "../application/config.ts";
import type { PortChoice } from "../application/open-application.ts";

export interface PortChoiceContext {
  readonly hasCommand: boolean;
  readonly hasIdentity: boolean;
  /** Whether the agent left the default request port to another process at its first start. */
  readonly hasYielded?: boolean;
}

/**
 * Decides which ports an agent may replace with free ones.
 *
 * Ports from a flag or a file are fixed, because other programs rely on them. With a command, `WEIR_*` variables count
 * as defaults: they often apply to a whole machine, and the command gets the agent's address from its environment.
 *
 * Any local caller can use the agent's identity through the request port. So an agent with an identity avoids the
 * default port if it runs a command, or found that port in use before. Without instances, it requires that port.
 */
export function choosePorts(
  config: ApplicationConfig,
  { hasCommand, hasIdentity, hasYielded = false }: PortChoiceContext,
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
