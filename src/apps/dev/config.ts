import { z } from "zod";
import type { SettingSource } from "../../config/parse-settings.ts";
import { setting } from "../../config/setting.ts";
import { type AgentConfig, agentConfigFrom, SCHEMAS } from "../agent/config.ts";
import {
  type ServerConfig,
  serverConfigFrom,
  schema as serverSchema,
} from "../control-plane/config.ts";

/** The configuration of `weir dev`: a control plane, and an agent that uses it. */
export interface DevConfig {
  readonly server: ServerConfig;
  readonly agent: AgentConfig;
  readonly sources: readonly SettingSource[];
}

export interface DevConfigInput {
  readonly flags: Readonly<Record<string, unknown>>;
  readonly env: Readonly<Record<string, string | undefined>>;
  /** The agent's settings. */
  readonly file?: { readonly path: string; readonly text: string };
}

const DEFAULT_STATE_DIR = ".weir";

/** Short, because the only agent connects within a moment. */
const SETTLE_AFTER = "2s";

const { shape: ofServer } = serverSchema;
const { shape: ofAgent } = SCHEMAS.agent[1];

/** Only for the flags of `weir dev`: the two programs check the values. */
export const devSchema = z.object({
  stateDir: setting(ofServer.stateDir, "<folder> folder for the state of both", {
    default: DEFAULT_STATE_DIR,
  }),
  serverListen: setting(ofServer.listen, "<host:port> gRPC API of the control plane"),
  serverAdmin: setting(ofServer.admin, "<host:port> its health and metrics"),
  ...serverSchema.pick({ dns: true, consul: true, eureka: true, nacos: true, nacosHttp: true })
    .shape,
  listen: ofAgent.listen,
  admin: setting(ofAgent.admin, "<host:port> the agent's metrics and readiness"),
  settleAfter: setting(
    ofServer.settleAfter,
    "<duration> time to let instances return after a start",
    { default: SETTLE_AFTER },
  ),
  ...serverSchema.pick({ tokenFile: true, insecure: true, logFormat: true }).shape,
});

/** @throws MeshError INVALID_ARGUMENT */
export function devConfigFrom({ flags, env, file }: DevConfigInput): DevConfig {
  const {
    serverListen,
    serverAdmin,
    dns,
    consul,
    eureka,
    nacos,
    nacosHttp,
    stateDir,
    settleAfter,
    ...shared
  } = flags;
  const { tokenFile, insecure, ...agentFlags } = shared;
  const logFormat = flags["logFormat"] ?? env["WEIR_LOG_FORMAT"];
  const tokens = tokenFile ?? env["WEIR_TOKEN_FILE"];
  const folder = stateDir ?? env["WEIR_STATE_DIR"] ?? DEFAULT_STATE_DIR;
  const server = serverConfigFrom({
    flags: {
      listen: serverListen,
      admin: serverAdmin,
      dns: dns ?? (env["WEIR_DNS"] || undefined),
      consul: consul ?? (env["WEIR_CONSUL"] || undefined),
      eureka: eureka ?? (env["WEIR_EUREKA"] || undefined),
      nacos: nacos ?? (env["WEIR_NACOS"] || undefined),
      nacosHttp: nacosHttp ?? (env["WEIR_NACOS_HTTP"] || undefined),
      stateDir: `${folder}/server`,
      settleAfter: settleAfter ?? SETTLE_AFTER,
      tokenFile: tokens,
      insecure,
      logFormat: logFormat === "" ? undefined : logFormat,
    },
    // Variables such as WEIR_LISTEN apply to the agent only: two programs cannot share a port.
    env: {},
  });
  const agent = agentConfigFrom({
    flags: {
      ...agentFlags,
      stateDir: `${folder}/agent`,
      controlPlane: server.settings.listen,
      tokenFile: tokens,
      // Both use the same file, so the agent's first token is valid for the control plane.
      controlPlaneTokenFile: tokens,
      insecure,
    },
    env,
    fileText: file?.text,
    filePath: file?.path,
  });
  return {
    server: server.settings,
    agent,
    sources: [...prefixed("server", server.sources), ...prefixed("agent", agent.sources)],
  };
}

function prefixed(program: string, sources: readonly SettingSource[]): SettingSource[] {
  return sources.map((setting) => ({ ...setting, name: `${program}.${setting.name}` }));
}
