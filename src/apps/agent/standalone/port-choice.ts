import type { ApplicationConfig } from "../application/config.ts";
import type { PortChoice } from "../application/open-application.ts";

export interface PortChoiceContext {
  readonly hasCommand: boolean;
  readonly hasIdentity: boolean;
  /** Whether another process held the default request port when the agent first started. */
  readonly hasYielded?: boolean;
}

/**
 * Decides which ports an agent may replace with free ones.
 * Ports from a flag or a file never change, because other programs rely on them. If the agent runs a command, ports
 * from `WEIR_*` variables may change: such variables often apply to a whole machine, and the command is told the
 * agent's address.
 * Any local caller can use the agent's identity through the request port. So an agent with an identity avoids the
 * default port if the agent runs a command, or found that port in use at its first start. Otherwise, an agent with an
 * identity but no instances requires the default port.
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
