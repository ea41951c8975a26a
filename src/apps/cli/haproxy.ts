import { type Command, InvalidArgumentError } from "commander";
import { isName } from "../../shared/core/names.ts";
import type { HaproxySettings } from "../haproxy/main.ts";
import {
  type AccessOptions,
  accessSettingsOf,
  addControlPlaneOptions,
  controlPlaneAddresses,
  parseHostPort,
  parseServiceArgument,
} from "./connection.ts";
import type { CliContext } from "./context.ts";
import { UsageError } from "./exit-code.ts";
import { addLogFlags } from "./programs/program-flags.ts";
import { type ProgramLoader, runProgram } from "./programs/programs.ts";
import type { CommandExitStatus } from "./verdict.ts";

const BACKEND = /^[-\w.:]+$/;

interface HaproxyFlags extends AccessOptions {
  readonly socket: readonly string[];
  readonly serverOptions: string;
  readonly port?: string;
  readonly logFormat?: HaproxySettings["logFormat"];
}

/** `weir haproxy SERVICE...`: acts as a data plane, so drains wait until HAProxy stops sending requests. */
export function defineHaproxy(
  command: Command,
  context: CliContext,
  verdict: CommandExitStatus,
  programs: ProgramLoader,
): void {
  addLogFlags(
    addControlPlaneOptions(
      command
        .argument(
          "<service...>",
          "services to sync, each as SERVICE=BACKEND, or as SERVICE if the HAProxy backend has the same name",
        )
        .requiredOption(
          "--socket <path|host:port>",
          "HAProxy `stats socket` with level admin; repeatable",
          parseSocket,
        )
        .option(
          "--server-options <text>",
          'options for each HAProxy server, as on a `server` line, for example "ssl verify none"',
          parseOptions,
          "",
        )
        .option("--port <name>", "name of the port to use, for instances that have several ports"),
    ),
  ).action((services: readonly string[], flags: HaproxyFlags) => {
    const settings: HaproxySettings = {
      controlPlane: controlPlaneAddresses(context, flags),
      access: accessSettingsOf(context, flags),
      sockets: flags.socket,
      backends: services.map((text) => backendOf(context, flags, text)),
      serverOptions: flags.serverOptions,
      port: flags.port,
      logFormat: flags.logFormat ?? "auto",
    };
    const names = settings.backends.map(({ backend }) => backend);
    const twice = names.find((name, i) => names.indexOf(name) !== i);
    if (twice !== undefined)
      throw new UsageError(`backend ${twice} can have the instances of one service only`);
    return runProgram(context, verdict, () => programs.haproxy(settings));
  });
}

function backendOf(context: CliContext, flags: HaproxyFlags, text: string) {
  const [name = "", ...rest] = text.split("=");
  const served = parseServiceArgument(context, flags, name);
  const backend = rest.length === 0 ? served.service : rest.join("=");
  if (!isName(served.service) || !isName(served.namespace) || !BACKEND.test(backend))
    throw new UsageError(`"${text}" is not SERVICE or SERVICE=BACKEND, for example orders=shop`);
  return { ...served, backend };
}

function parseSocket(text: string, former: readonly string[] = []): readonly string[] {
  return [...former, text.includes("/") ? text : parseHostPort(text)];
}

/** Rejects semicolons and newlines, which would start another HAProxy command. */
function parseOptions(text: string): string {
  if (/[;\n]/.test(text)) throw new InvalidArgumentError("Write the options of one server.");
  return text;
}
