import { join } from "node:path";
import { RunningProcess } from "../harness/running-process.ts";
import { builtProgram } from "./built-program.ts";

/** The command, bundled from the current sources. */
export const MAIN = builtProgram();

/** Saves a fifth of each start. It is removed with its build. */
export const COMPILE_CACHE = join(MAIN, "../../../../compile-cache");

/** A `weir` process of a test. */
export class WeirProcess extends RunningProcess {
  /** @param script another way to start it, for example `scripts/weir.mjs`. */
  constructor(
    args: readonly string[],
    {
      env = {},
      cwd,
      script = MAIN,
    }: { env?: Record<string, string>; cwd?: string; script?: string } = {},
  ) {
    super(process.execPath, [script, ...args], {
      ...(cwd === undefined ? {} : { cwd }),
      env: {
        PATH: process.env["PATH"],
        TMPDIR: process.env["TMPDIR"],
        NODE_COMPILE_CACHE: COMPILE_CACHE,
        ...env,
      },
    });
  }
}
