import { z } from "zod";
import type { SettingSource } from "../../shared/config/parse-settings.ts";
import { setting } from "../../shared/config/setting.ts";
import { COMPAT_LISTENER_NAMES } from "../../shared/core/compat-listeners.ts";
import { type AgentConfig, agentConfigFrom, SETTINGS_SCHEMAS } from "../agent/config.ts";
import {
  type ServerConfig,
  serverConfigFrom,
  schema as serverSchema,
} from "../control-plane/config.ts";

export interface DevConfig {
  readonly server: ServerConfig;
  readonly agent: AgentConfig;
  readonly sources: readonly SettingSource[];
}

export interface DevConfigInput {
  readonly flags: Readonly<Record<string, unknown>>;
  readonly env: Readonly<Record<string, string | undefined>>;
  /** The agent's settings file. */
  readonly file?: { readonly path: string; readonly text: string };
}

const DEFAULT_STATE_DIR = ".weir";

/** A short settling period, because the only agent connects immediately. */
const SETTLE_AFTER = "2s";

/** Environment variables for the settings that apply to the server, or to both server and agent. */
const VARIABLES = {
  stateDir: "WEIR_STATE_DIR",
  serverListen: "WEIR_SERVER_LISTEN",
  serverAdmin: "WEIR_SERVER_ADMIN",
  adminHosts: "WEIR_ADMIN_HOSTS",
  settleAfter: "WEIR_SETTLE_AFTER",
  dns: "WEIR_DNS",
  consul: "WEIR_CONSUL",
  datacenter: "WEIR_DATACENTER",
  eureka: "WEIR_EUREKA",
  nacos: "WEIR_NACOS",
  nacosHttp: "WEIR_NACOS_HTTP",
  tokenFile: "WEIR_TOKEN_FILE",
  logFormat: "WEIR_LOG_FORMAT",
} as const;

const { shape: ofServer } = serverSchema;
const { shape: ofAgent } = SETTINGS_SCHEMAS.agent[1];

/** The server and the agent validate the values. */
export const devSchema = z.object({
  stateDir: setting(
    ofServer.stateDir,
    "<dir> directory for the state of the control plane and the agent",
    {
      default: DEFAULT_STATE_DIR,
    },
  ),
  serverListen: setting(
    ofServer.listen,
    "<host:port> listen address for the control plane's gRPC API",
  ),
  serverAdmin: setting(
    ofServer.admin,
    "<host:port> listen address for the control plane's dashboard, health checks and metrics",
  ),
  ...serverSchema.pick({
    dns: true,
    consul: true,
    datacenter: true,
    eureka: true,
    nacos: true,
    nacosHttp: true,
  }).shape,
  listen: ofAgent.listen,
  admin: setting(
    ofAgent.admin,
    "<host:port> listen address for the agent's metrics and readiness checks",
  ),
  adminHosts: ofServer.adminHosts,
  settleAfter: setting(
    ofServer.settleAfter,
    "<duration> grace period after startup for instances to register again",
    { default: SETTLE_AFTER },
  ),
  ...serverSchema.pick({ tokenFile: true, insecure: true, logFormat: true }).shape,
});

/** @throws MeshError INVALID_ARGUMENT */
export function devConfigFrom({ flags, env, file }: DevConfigInput): DevConfig {
  const given = (name: keyof typeof VARIABLES): unknown =>
    flags[name] ?? (env[VARIABLES[name]] || undefined);
  const { insecure } = flags;
  const [tokens, folder] = [given("tokenFile"), given("stateDir") ?? DEFAULT_STATE_DIR];
  const server = serverConfigFrom({
    flags: {
      ...Object.fromEntries(
        [...COMPAT_LISTENER_NAMES, "logFormat" as const].map((name) => [name, given(name)]),
      ),
      datacenter: given("datacenter"),
      listen: given("serverListen"),
      admin: given("serverAdmin"),
      adminHosts: given("adminHosts"),
      stateDir: `${folder}/server`,
      settleAfter: given("settleAfter") ?? SETTLE_AFTER,
      tokenFile: tokens,
      insecure,
    },
    // Variables such as WEIR_LISTEN apply to the agent only: two programs cannot share a port.
    env: {},
  });
  const agentWith = (stateDir?: string): AgentConfig =>
    agentConfigFrom({
      flags: {
        ...flags,
        stateDir,
        controlPlane: server.settings.listen,
        tokenFile: tokens,
        // The agent and the server share one token file, so the control plane accepts the agent's first token.
        controlPlaneTokenFile: tokens,
        insecure,
      },
      env,
      fileText: file?.text,
      filePath: file?.path,
    });
  const own = agentWith();
  const isInFile =
    given("stateDir") === undefined &&
    own.sources.some(({ name, source }) => name === "stateDir" && source !== "default");
  const agent = isInFile ? own : agentWith(`${folder}/agent`);
  return {
    server: server.settings,
    agent,
    sources: [...prefixed("server", server.sources), ...prefixed("agent", agent.sources)],
  };
}

function prefixed(program: string, sources: readonly SettingSource[]): SettingSource[] {
  return sources.map((setting) => ({ ...setting, name: `${program}.${setting.name}` }));
}
