import { type Command, Option } from "commander";
import type { z } from "zod";
import { MeshError, type MeshErrorCode } from "../../shared/core/mesh-error.ts";
import { parseJsonOrUndefined } from "../../shared/core/parse-json.ts";
import { accessSettingsOf, type ConnectionOptions, parseHostPort } from "./connection.ts";
import type { CliContext } from "./context.ts";

/** The default admin port of `weir agent` and `weir dev`. */
export const DEFAULT_AGENT_ADMIN = "127.0.0.1:15000";

const CODES: Readonly<Record<number, MeshErrorCode>> = {
  400: "INVALID_ARGUMENT",
  401: "UNAUTHENTICATED",
  403: "PERMISSION_DENIED",
  404: "SERVICE_NOT_FOUND",
};

export function addAgentOption(command: Command, description: string): Command {
  return command.addOption(new Option("--agent <host:port>", description).argParser(parseHostPort));
}

/**
 * Reads a JSON page of an agent's admin port, with the token and certificates from the options.
 * @throws MeshError UNREACHABLE, or the error that the agent returned.
 */
export async function fetchAgentPage<T>(
  context: CliContext,
  options: ConnectionOptions,
  agent: string,
  path: string,
  schema: z.ZodType<T>,
): Promise<T> {
  const { status, body } = await context.agentPage(agent, path, accessSettingsOf(context, options));
  const page = status === 200 ? schema.safeParse(parseJsonOrUndefined(body)).data : undefined;
  if (page !== undefined) return page;
  const code = CODES[status];
  if (code !== undefined) throw new MeshError(code, `the agent at ${agent} says: ${body.trim()}`);
  const message = `what answers at ${agent} is no agent of this version (status ${status}): name the admin port of one with --agent`;
  throw new MeshError("PROTOCOL_VIOLATION", message);
}
