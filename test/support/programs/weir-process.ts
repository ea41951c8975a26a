import { join } from "node:path";
import { freeAddress } from "../harness/free-port.ts";
import { RunningProcess } from "../harness/running-process.ts";
import { scratchFolder } from "../harness/scratch-folder.ts";
import { ensureProgramBundle } from "./built-program.ts";

/** The path of the `weir` command, bundled from the current sources. */
export const WEIR_BUNDLE_PATH = ensureProgramBundle();

/** Node's compile cache, which cuts startup time by a fifth. It is removed along with its build. */
export const COMPILE_CACHE = join(WEIR_BUNDLE_PATH, "../../../../compile-cache");

/** A `weir` process of a test. */
export class WeirProcess extends RunningProcess {
  /** @param script an alternative entry script, for example `scripts/weir.mjs`. */
  constructor(
    args: readonly string[],
    {
      env = {},
      // A server keeps its state in its working directory, which must not be the checkout.
      cwd = args[0] === "server" ? scratchFolder() : undefined,
      script = WEIR_BUNDLE_PATH,
    }: { env?: Record<string, string>; cwd?: string | undefined; script?: string } = {},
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

/** Starts a replica that is settled at once. `page` reads its admin port. */
export async function aReplicaProcess(id: string, nats: string) {
  const address = await freeAddress();
  const ports = ["--listen", address, "--advertise", address, "--admin", "127.0.0.1:0"];
  const flags = ["--replica-id", id, "--nats", nats, "--settle-after", "0s", ...ports];
  const process = new WeirProcess(["server", ...flags, "--state-dir", scratchFolder()]);
  const [, admin] = await process.line(/dashboard.*http:\/\/([\d.:]+)/i);
  const page = async (path: string) => (await fetch(`http://${admin}${path}`)).text();
  return { address, process, page };
}
