import { execFile } from "node:child_process";
import { readFileSync } from "node:fs";
import { promisify } from "node:util";
import { errorCode, storageFailedError } from "../../../../shared/files/storage-error.ts";
import { parseEnvironmentFile, parseEnvironmentProperty } from "../core/unit-text.ts";
import type { Systemd, UnitSettings } from "../systemd.ts";

/** systemd responds within milliseconds, except while it reloads. */
const TIMEOUT_MS = 10_000;

/** Uses systemd's own commands, because Node cannot write to the Unix datagram socket in NOTIFY_SOCKET. */
export function createSystemdClient(env: NodeJS.ProcessEnv): Systemd {
  const run = async (program: string, args: readonly string[]): Promise<string> =>
    (await promisify(execFile)(program, args, { env, timeout: TIMEOUT_MS })).stdout;
  return {
    notify: env["NOTIFY_SOCKET"]
      ? async (assignments) => void (await run("systemd-notify", assignments))
      : undefined,
    unitSettings: (unit) => run("systemctl", ["show", unit]).then(settingsIn, () => undefined),
  };
}

function settingsIn(properties: string): UnitSettings | undefined {
  const all = (pattern: RegExp): string[] =>
    Array.from(properties.matchAll(pattern), ([, value = ""]) => value);
  const files = all(/^EnvironmentFiles=(.+) \(ignore_errors=\w+\)$/gm).flatMap(readIfPresent);
  const isInUse = /^(UnitFileState=enabled|ActiveState=(?!inactive))/m.test(properties);
  if (!isInUse && files.length === 0) return undefined;
  const declared = parseEnvironmentProperty(all(/^Environment=(.*)$/gm).join(" "));
  return {
    env: Object.assign(declared, ...files.map(parseEnvironmentFile)),
    command: all(/^ExecStart=.*? argv\[\]=(.*?) ; /gm).flatMap((line) => line.split(" ")),
  };
}

function readIfPresent(path: string): string[] {
  try {
    return [readFileSync(path, "utf8")];
  } catch (error) {
    if (errorCode(error) === "ENOENT") return [];
    throw storageFailedError("read", path, error);
  }
}
