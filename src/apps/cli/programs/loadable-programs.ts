import { misspeltVariables, type SettingSource } from "../../../shared/config/parse-settings.ts";
import { unexpandedVariableWarnings } from "../../../shared/config/unexpanded-variables.ts";
import { logLevelOf } from "../../../shared/core/log-level.ts";
import { errorMessage, MeshError } from "../../../shared/core/mesh-error.ts";
import type { AgentConfig } from "../../agent/config.ts";
import type { HaproxySettings } from "../../haproxy/main.ts";
import type { MigrationConfig, MirrorConfig } from "../../mirror/config.ts";
import type { Mirror } from "../../mirror/start.ts";
import type { CliContext } from "../context.ts";
import { EXIT } from "../exit-code.ts";
import { type FixedAgent, programFlagWarnings } from "../unused-flags/programs.ts";
import {
  agentBanner,
  controllerBanner,
  demoBanner,
  devBanner,
  gatewayBanner,
  haproxyBanner,
  machineBanner,
  migrationBanner,
  mirrorBanner,
  serverBanner,
} from "./program-lines.ts";
import type {
  ConfiguredProgram,
  EffectiveSetting,
  ParsedFlags,
  ProgramLoader,
} from "./programs.ts";
import { type CurrentProcess, configureAgentCommand } from "./run-command.ts";

export interface ProgramLoaderOptions {
  readonly context: CliContext;
  /** @throws Error from `node:fs` */
  readonly readText: (path: string) => string;
  readonly own: CurrentProcess;
}

type Input = {
  readonly flags: ParsedFlags;
  readonly env: CliContext["env"];
  readonly file?: { readonly path: string; readonly text: string };
};

/** Each program is imported when it starts, because loading its dependencies would slow down all other commands. */
export function createProgramLoader(options: ProgramLoaderOptions): ProgramLoader {
  const { context, readText } = options;
  let hadSettings = false;
  const readInput = (
    { config, configText, ...flags }: ParsedFlags,
    variable = "WEIR_CONFIG",
  ): Input => {
    const { env } = context;
    if (typeof configText === "string") return textInput({ flags, env }, configText, config);
    const path = config ?? env[variable];
    if (typeof path !== "string" || path === "") return { flags, env };
    const text = readSettings(readText, path);
    // Reject a file that is empty when reread, such as a pipe. Reloading with defaults would deregister all instances.
    if (hadSettings && text.trim() === "")
      throw new MeshError(
        "INVALID_ARGUMENT",
        `${path} is empty now; for defaults, leave a comment in it`,
      );
    hadSettings = text.trim() !== "";
    return { flags, env, file: { path, text } };
  };
  const inputOf = (flags: ParsedFlags, variable?: string): Input => {
    const input = readInput(flags, variable);
    for (const warning of input.file ? unexpandedVariableWarnings(input.file) : [])
      context.terminal.say(`weir: ${warning}`, "warn");
    return input;
  };
  return {
    withEnvironment: (env) => createProgramLoader({ ...options, context: { ...context, env } }),
    async server(flags) {
      const { serverConfigFrom } = await import("../../control-plane/config.ts");
      // The server ignores WEIR_CONFIG, which is often set machine-wide to the agent's file.
      const { isInitialised, ownNatsMemberIn } = await context.localIdentity();
      const read = () =>
        serverConfigFrom(inputOf(flags, "WEIR_SERVER_CONFIG"), isInitialised, ownNatsMemberIn);
      const { settings, sources } = read();
      return toConfiguredProgram(sources, context.env, async (signal) => {
        const { runServer } = await import("../../control-plane/main.ts");
        const server = await runServer(settings, context.version, signal);
        return {
          lines: serverBanner(server),
          whyNotReady: () => server.whyNotReady(),
          stop: () => server.stop(),
          ended: server.ended.then(() => EXIT.permanent),
          reload: async () => server.reload(read().settings),
        };
      });
    },
    async agent(flags, command) {
      const hasFile = Boolean(flags["config"] ?? context.env["WEIR_CONFIG"]);
      return loadableAgent(await agentReader(() => inputOf(flags)), command, hasFile, options);
    },
    capture: async (flags) =>
      loadableCapture((await agentReader(() => inputOf({ ...flags, capture: true })))()),
    closePorts: async (file) => loadableClosePorts(file),
    gateway: (flags) => loadableGateway(() => inputOf(flags, "WEIR_GATEWAY_CONFIG"), context),
    kubernetes: async (flags) =>
      loadableController(inputOf(flags, "WEIR_KUBERNETES_CONFIG"), context),
    async dev(flags) {
      const { devConfigFrom } = await import("../../dev/config.ts");
      const config = devConfigFrom(inputOf(flags));
      return toConfiguredProgram(config.sources, context.env, async (signal) => {
        const { runDev } = await import("../../dev/main.ts");
        const dev = await runDev(config, context.version, signal);
        return {
          lines: devBanner(dev),
          stop: () => dev.stop(),
          reload: async () => dev.reload(devConfigFrom(inputOf(flags))),
        };
      });
    },
    demo: () => loadableDemo(context),
    haproxy: (settings) => loadableHaproxy(settings, context),
    mirror: (config) => loadableMirror(config, context),
    migrate: (config) => loadableMigration(config, context),
    planMigration: async (config) =>
      (await import("../../mirror/main.ts")).runMigrationDryRun(
        await withLoadedIdentity(config, context.withIdentity),
      ),
  };
}

function textInput(input: Input, text: string, config: unknown): Input {
  if (config === undefined) return { ...input, file: { path: "--config-text", text } };
  throw new MeshError("INVALID_ARGUMENT", "give --config or --config-text, but not both");
}

async function agentReader(inputOf: () => Input): Promise<() => AgentConfig> {
  const { agentConfigFrom } = await import("../../agent/config.ts");
  return () => {
    const { file, ...input } = inputOf();
    return agentConfigFrom({ ...input, fileText: file?.text, filePath: file?.path });
  };
}

function loadableCapture(config: AgentConfig): ConfiguredProgram {
  return toConfiguredProgram([], {}, async () => {
    await (await import("../../agent/main.ts")).runCapture(config);
    const lines = ["The rules are set. Start the agent with the same settings and --capture."];
    return { lines, stop: async () => undefined, ended: Promise.resolve(EXIT.ok) };
  });
}

function loadableClosePorts(file: string): ConfiguredProgram {
  return toConfiguredProgram([], {}, async () => {
    const { closePortsOfFile } = await import("../../agent/closed-ports/io/close-ports.ts");
    const ports = await closePortsOfFile(file);
    const lines = [`Closed to other machines: ${ports.join(", ") || "no port"}.`];
    return { lines, stop: async () => undefined, ended: Promise.resolve(EXIT.ok) };
  });
}

function loadableAgent(
  read: () => AgentConfig,
  command: readonly string[],
  hasFile: boolean,
  { context, own }: ProgramLoaderOptions,
): ConfiguredProgram {
  const config = read();
  const hasCommand = command.length > 0;
  if (config.role === "machine" || config.role === "docker")
    return loadableMachine(config, read, hasCommand, context);
  const startAgent = async (signal: AbortSignal) => {
    const { runAgent } = await import("../../agent/main.ts");
    const agent = await runAgent(config, context.version, {
      movesDefaultPorts: true,
      signal,
      command,
    });
    const running = {
      lines: agentBanner(agent, hasCommand || config.role === "sidecar"),
      whyNotReady: () => agent.whyNotReady(),
      stop: () => agent.stop(),
      reload: async () => agent.reload(read()),
    };
    return { agent, running };
  };
  const alone = toConfiguredProgram(
    config.sources,
    context.env,
    async (signal) => (await startAgent(signal)).running,
    config.role === "standalone" && !hasFile ? { ...config, hasCommand } : undefined,
  );
  if (!hasCommand) return alone;
  return { ...alone, ...configureAgentCommand({ context, own, config, command, startAgent }) };
}

function loadableMachine(
  config: Extract<AgentConfig, { role: "machine" | "docker" }>,
  read: () => AgentConfig,
  hasCommand: boolean,
  { env, version }: CliContext,
): ConfiguredProgram {
  if (hasCommand)
    throw new MeshError(
      "INVALID_ARGUMENT",
      `an agent with ${config.role === "docker" ? "--docker" : "programs"} starts no command`,
    );
  return toConfiguredProgram(config.sources, env, async (signal) => {
    const options = { movesDefaultPorts: true, signal };
    const machine =
      config.role === "docker"
        ? await (await import("../../agent/docker/main.ts")).runDockerAgent(
            config,
            version,
            options,
          )
        : await (await import("../../agent/machine/main.ts")).runMachine(config, version, options);
    return {
      lines: machineBanner(machine),
      whyNotReady: () => machine.whyNotReady(),
      stop: () => machine.stop(),
      reload: async () => machine.reload(read),
    };
  });
}

async function loadableGateway(
  inputOf: () => Input,
  context: CliContext,
): Promise<ConfiguredProgram> {
  const { gatewayConfigFrom } = await import("../../agent/gateway/config.ts");
  const read = () => {
    const { file, ...input } = inputOf();
    return gatewayConfigFrom({ ...input, fileText: file?.text, filePath: file?.path });
  };
  const config = read();
  return toConfiguredProgram(config.sources, context.env, async (signal) => {
    const { runGateway } = await import("../../agent/gateway/main.ts");
    const gateway = await runGateway(config, context.version, { movesDefaultPorts: true, signal });
    return {
      lines: gatewayBanner(gateway),
      whyNotReady: () => gateway.whyNotReady(),
      stop: () => gateway.stop(),
      reload: async () => gateway.reload(read()),
    };
  });
}

async function loadableController(input: Input, context: CliContext): Promise<ConfiguredProgram> {
  const { controllerConfigFrom } = await import("../../kubernetes/config.ts");
  const config = controllerConfigFrom(input);
  return toConfiguredProgram(config.sources, context.env, async (signal) => {
    const { runController } = await import("../../kubernetes/main.ts");
    const { agentSettingsProblem: whyUnusable } = await import("../inject/agent-settings.ts");
    const controller = await runController(config, context.version, whyUnusable, signal);
    return { lines: controllerBanner(controller), stop: () => controller.stop() };
  });
}

async function withLoadedIdentity<Settings extends Pick<MirrorConfig, "servers" | "access">>(
  settings: Settings,
  withIdentity: CliContext["withIdentity"],
): Promise<Settings> {
  return { ...settings, access: await withIdentity(settings.servers, settings.access) };
}

async function loadableDemo({ version, terminal }: CliContext): Promise<ConfiguredProgram> {
  return toConfiguredProgram([], {}, async () => {
    const { runDemo } = await import("../../demo/main.ts");
    const demo = await runDemo(version, terminal.out);
    return {
      lines: demoBanner(),
      stop: () => demo.stop(),
      ended: demo.ended.then((failed) => (failed === 0 ? EXIT.ok : EXIT.failed)),
    };
  });
}

async function loadableHaproxy(
  settings: HaproxySettings,
  { env, version, withIdentity }: CliContext,
): Promise<ConfiguredProgram> {
  return toConfiguredProgram([], env, async () => {
    const { runHaproxy } = await import("../../haproxy/main.ts");
    const access = await withIdentity(settings.controlPlane, settings.access);
    const stop = await runHaproxy({ ...settings, access }, version);
    return { lines: haproxyBanner(settings), stop: async () => stop() };
  });
}

async function loadableMirror(
  config: MirrorConfig,
  { version, withIdentity }: CliContext,
): Promise<ConfiguredProgram> {
  return toConfiguredProgram([], {}, async () => {
    const { runMirror } = await import("../../mirror/main.ts");
    const mirror = await runMirror(await withLoadedIdentity(config, withIdentity), version);
    return runningMirror(mirror, mirrorBanner(config), config.isRemoval);
  });
}

async function loadableMigration(
  config: MigrationConfig,
  { version, withIdentity }: CliContext,
): Promise<ConfiguredProgram> {
  return toConfiguredProgram([], {}, async () => {
    const { runMigration } = await import("../../mirror/main.ts");
    const migration = await runMigration(await withLoadedIdentity(config, withIdentity), version);
    return runningMirror(migration, migrationBanner(config), config.isRemoval);
  });
}

function runningMirror(
  mirror: Pick<Mirror, "stop" | "removed">,
  lines: string[],
  isRemoval: boolean,
) {
  const running = { lines, stop: () => mirror.stop() };
  if (!isRemoval) return running;
  return { ...running, ended: mirror.removed().then((isDone) => (isDone ? EXIT.ok : EXIT.failed)) };
}

function toConfiguredProgram(
  sources: readonly SettingSource[],
  env: CliContext["env"],
  start: ConfiguredProgram["start"],
  fixedAgent?: FixedAgent,
): ConfiguredProgram {
  // Validate the log level here, so that `weir config` rejects the same values as startup.
  logLevelOf(env);
  const names = sources.map(({ name }) => name);
  const warnings = [
    ...misspeltVariables(env, names),
    ...programFlagWarnings(sources, env, fixedAgent),
  ];
  return { settings: [...sources.map(settingOf), ...tokenOf(env)], warnings, start };
}

/** The token is a secret: `weir config` shows that it is set, but never its value. */
function tokenOf(env: CliContext["env"]): EffectiveSetting[] {
  const isSet = env["WEIR_TOKEN"] !== undefined && env["WEIR_TOKEN"] !== "";
  return isSet ? [{ name: "token", value: "(set, not shown)", source: "WEIR_TOKEN" }] : [];
}

function settingOf({ name, value, source, ...rest }: SettingSource): EffectiveSetting {
  const text = typeof value === "string" ? value : (JSON.stringify(value) ?? "");
  return { name, value: text, source, ...rest };
}

/** @throws MeshError INVALID_ARGUMENT with the file's name, if the file cannot be read */
function readSettings(readText: ProgramLoaderOptions["readText"], path: string): string {
  try {
    return readText(path);
  } catch (error) {
    const why = errorMessage(error);
    throw new MeshError("INVALID_ARGUMENT", `cannot read the settings file ${path}: ${why}`);
  }
}
