import type { Command, Option } from "commander";
import type { ControlPlaneApi } from "../../../api/control-plane-api.ts";
import { NO_METADATA } from "../../../shared/core/instance.ts";
import {
  type ConnectionOptions,
  connectToAnyReplica,
  namespaceOf,
  parseServiceArgument,
  shortNameNamespace,
} from "../connection.ts";
import type { CliContext } from "../context.ts";

/** The timeout for a Tab completion; long enough for a response from another continent. */
const ANSWER_WITHIN_MS = 1_000;

/** The timeout is split into this many timers, so that the blocking import of gRPC uses up only one part. */
const WAIT_PARTS = 20;

const MAX_CANDIDATES = 1_000;

interface Typed {
  readonly command: Command;
  readonly operands: readonly string[];
  readonly options: ConnectionOptions;
}

/**
 * Fetches the service names or instance ids that can complete a command line. Returns an empty list if the control
 * plane does not respond within a second. Never rejects, because an error would appear in the user's command line.
 * @param words the words after `weir`, excluding the word that is being completed.
 */
export async function completionCandidates(
  program: Command,
  context: CliContext,
  words: readonly string[],
): Promise<string[]> {
  const typed = read(program, words);
  const wanted = typed.command.registeredArguments[typed.operands.length]?.name();
  if (wanted !== "service" && wanted !== "instance") return [];
  let api: ControlPlaneApi | undefined;
  const ask = async (): Promise<string[]> => {
    const { options } = typed;
    api = await connectToAnyReplica(context, options);
    return wanted === "service" ? services(api, context, options) : instances(api, context, typed);
  };
  let forget: () => void = () => undefined;
  const late = new Promise<string[]>((resolve) => {
    const wait = (partsLeft: number): void => {
      if (partsLeft === 0) resolve([]);
      else forget = context.clock.after(ANSWER_WITHIN_MS / WAIT_PARTS, () => wait(partsLeft - 1));
    };
    wait(WAIT_PARTS);
  });
  try {
    const found = await Promise.race([ask(), late]);
    return found.slice(0, MAX_CANDIDATES);
  } catch {
    return [];
  } finally {
    forget();
    api?.close();
  }
}

async function services(
  api: ControlPlaneApi,
  context: CliContext,
  options: ConnectionOptions,
): Promise<string[]> {
  const asked = namespaceOf(context, options);
  const { services: known } = await api.registry.listServices({ namespace: asked ?? "" });
  const own = shortNameNamespace(context, options);
  return known.map(({ namespace, name }) => (namespace === own ? name : `${namespace}/${name}`));
}

async function instances(
  api: ControlPlaneApi,
  context: CliContext,
  { options, operands }: Typed,
): Promise<string[]> {
  const { namespace, service } = parseServiceArgument(context, options, operands[0] ?? "");
  const { instances: listed } = await api.registry.listInstances({
    namespace,
    service,
    metadata: NO_METADATA,
  });
  return listed.map(({ instance }) => instance.id);
}

/** Parses a partly typed command line. Skips unknown words. */
function read(program: Command, words: readonly string[]): Typed {
  let command = program;
  const operands: string[] = [];
  const options: Record<string, unknown> = { output: "table" };
  for (let i = 0; i < words.length; i++) {
    const word = words[i] ?? "";
    const option = optionOf(command, word);
    const sub = command.commands.find((one) => one.name() === word);
    if (option?.required) {
      const equals = word.indexOf("=");
      options[option.attributeName()] = equals < 0 ? words[++i] : word.slice(equals + 1);
    } else if (option !== undefined) options[option.attributeName()] = true;
    else if (sub !== undefined && operands.length === 0) command = sub;
    else if (!word.startsWith("-")) operands.push(word);
  }
  if (typeof options["server"] === "string") options["server"] = options["server"].split(",");
  return { command, operands, options: options as unknown as ConnectionOptions };
}

function optionOf(command: Command, word: string): Option | undefined {
  const name = word.startsWith("--") ? word.split("=", 1)[0] : word;
  return command.options.find(({ long, short }) => name === long || name === short);
}
