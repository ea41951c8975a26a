import { readFileSync, writeFileSync } from "node:fs";
import { argumentsWithoutSecrets } from "../../shared/config/without-secrets.ts";

/** The short process name on Linux, by which `top` and `pgrep` know a program. */
const NAME_FILE = "/proc/self/comm";

/** Masks the secrets in this process's command line, which every user of the machine can read. `process.argv` keeps them. */
export function hideSecretArguments(): void {
  const given = process.argv.slice(1);
  const shown = argumentsWithoutSecrets(given);
  if (shown.every((word, index) => word === given[index])) return;
  const title = [process.argv0, ...process.execArgv, ...shown].join(" ");
  try {
    // Node also replaces the short name with the start of the title.
    const name = readFileSync(NAME_FILE, "utf8").trimEnd();
    process.title = title;
    writeFileSync(NAME_FILE, name);
  } catch {
    process.title = title;
  }
}
