import { basename, dirname, join, relative, resolve } from "node:path";
import type { CliContext } from "../context.ts";
import { UsageError } from "../exit-code.ts";
import type { ComposeHost } from "./compose-host.ts";

/** Compose loads the first file of each list that exists in the project's folder, in any combination. */
const BASE_NAMES = ["compose.yaml", "compose.yml", "docker-compose.yml", "docker-compose.yaml"];
const OVERRIDE_NAMES = [
  "compose.override.yml",
  "compose.override.yaml",
  "docker-compose.override.yml",
  "docker-compose.override.yaml",
];

const SUGGESTED_NAME = "compose.weir.yaml";

export interface DestinationOptions {
  readonly file?: readonly string[];
  readonly projectName?: string;
  readonly out?: string | undefined;
}

export interface Destination {
  /** An absolute path, or `undefined` for standard output. */
  readonly path: string | undefined;
  /** The command that starts the project with the override. */
  readonly upCommand: string;
}

/** @throws UsageError if the file would replace or hide another file, or if Compose would not load the default file */
export function chooseDestination(
  host: ComposeHost,
  env: CliContext["env"],
  { file, projectName, out }: DestinationOptions,
): Destination {
  const absolute = (path: string): string => resolve(host.workingFolder, path);
  const shown = (path: string): string => shellWord(relative(host.workingFolder, absolute(path)));
  const named = (file ?? filesInEnvironment(host, env))?.map(absolute);
  const loaded = named ?? discoverFiles(host, host.workingFolder);
  const [base = absolute("compose.yaml"), ...others] = loaded;
  const compose = `docker compose${projectName ? ` -p ${shellWord(projectName)}` : ""}`;
  const upWith = (path: string): string => {
    const files = [base, ...others, path];
    return `${compose} ${files.map((one) => `-f ${shown(one)}`).join(" ")} up -d`;
  };
  if (out === "-") return { path: undefined, upCommand: upWith(SUGGESTED_NAME) };

  const other = host.exists(absolute(SUGGESTED_NAME)) ? "FILE" : SUGGESTED_NAME;
  const refusal = (problem: string): UsageError =>
    new UsageError(
      `${problem}. Use --out ${other} for another file, or --out - for standard output, and name that file last in every Compose command: ${upWith(other)}`,
    );
  const folder = dirname(base);
  const path = out === undefined ? join(folder, "compose.override.yaml") : absolute(out);
  const rivals = [BASE_NAMES, OVERRIDE_NAMES].find((names) => names.includes(basename(path)));
  const existing = firstExisting(host, dirname(path), rivals ?? [basename(path)]);
  if (existing !== undefined)
    throw refusal(`${shown(existing)} exists, and Weir never replaces or hides a file`);
  if (out === undefined && loaded.length === 0) throw refusal("this folder has no Compose file");
  // An override for other files would be merged into the folder's default project.
  if (out === undefined && (loaded.length > 1 || base !== firstExisting(host, folder, BASE_NAMES)))
    throw refusal("Compose loads no override by itself for the files in -f or COMPOSE_FILE");
  const isAutomatic = !named && rivals === OVERRIDE_NAMES && dirname(path) === folder;
  return { path, upCommand: isAutomatic ? `${compose} up -d` : upWith(path) };
}

function filesInEnvironment(host: ComposeHost, env: CliContext["env"]): string[] | undefined {
  const dotEnv = host.readOptional(join(host.workingFolder, ".env"));
  const read = (name: string): string | undefined =>
    env[name] ??
    new RegExp(`^ *(?:export +)?${name} *[=:] *["']?([^"'#\r\n]*)`, "m").exec(dotEnv)?.[1]?.trim();
  const files = read("COMPOSE_FILE");
  return files ? files.split(read("COMPOSE_PATH_SEPARATOR") || ":") : undefined;
}

/** Searches the folder and then its parents, as Compose does. */
function discoverFiles(host: ComposeHost, folder: string): string[] {
  const base = firstExisting(host, folder, BASE_NAMES);
  if (base !== undefined) return [base, firstExisting(host, folder, OVERRIDE_NAMES) ?? []].flat();
  return dirname(folder) === folder ? [] : discoverFiles(host, dirname(folder));
}

function firstExisting(
  host: ComposeHost,
  folder: string,
  names: readonly string[],
): string | undefined {
  return names.map((name) => join(folder, name)).find((path) => host.exists(path));
}

function shellWord(text: string): string {
  return /^[\w./-]+$/.test(text) ? text : `'${text.replaceAll("'", "'\\''")}'`;
}
