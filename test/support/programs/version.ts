import { readFileSync } from "node:fs";

/** The CLI's version. In-process servers and agents use it, so that the CLI does not report them as outdated. */
export const WEIR_VERSION: string = JSON.parse(
  readFileSync(new URL("../../../package.json", import.meta.url), "utf8"),
).version;
