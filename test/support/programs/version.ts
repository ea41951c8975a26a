import { readFileSync } from "node:fs";

/** The version that the command reports, for servers and agents in a test's process that it must not take for older. */
export const VERSION: string = JSON.parse(
  readFileSync(new URL("../../../package.json", import.meta.url), "utf8"),
).version;
