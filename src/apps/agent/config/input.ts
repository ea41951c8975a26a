import type { z } from "zod";
import {
  type ParsedSettings,
  parseSettings,
  type SettingViolation,
} from "../../../shared/config/parse-settings.ts";
import { isLoopback } from "../../../shared/core/loopback.ts";
import type { ProxySettings } from "./schema.ts";

export interface AgentConfigInput {
  /** Flags by camel-case name, as commander provides them; `undefined` when not set. */
  readonly flags: Readonly<Record<string, unknown>>;
  readonly env: Readonly<Record<string, string | undefined>>;
  readonly fileText?: string | undefined;
  /** The path as the user typed it, for messages. */
  readonly filePath?: string | undefined;
}

/** @throws MeshError INVALID_ARGUMENT that lists every problem with its location and its fix */
export function parseInput<Settings>(
  schema: z.ZodType<Settings>,
  input: AgentConfigInput,
): ParsedSettings<Settings> {
  const { flags, env, fileText, filePath = "configuration" } = input;
  const file = fileText === undefined ? undefined : { text: fileText, path: filePath };
  return parseSettings(schema, { flags, env, file });
}

export function exposedTokenViolations(settings: ProxySettings): SettingViolation[] {
  const { controlPlaneTokenFile, controlPlaneTls, controlPlane, insecure } = settings;
  const isTls = controlPlaneTls.ca !== undefined || controlPlaneTls.cert !== undefined;
  const far = controlPlane.find((address) => !isLoopback(address));
  if (controlPlaneTokenFile === undefined || isTls || insecure || far === undefined) return [];
  const description =
    `the token would cross the network to ${far} in plaintext; ` +
    "use TLS (--control-plane-tls-ca FILE), or add --insecure if the network is trusted";
  return [{ path: ["controlPlaneTokenFile"], description }];
}
