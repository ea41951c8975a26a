/** Starts the programs of the built package. Each ends with the current fixture. */
import { once } from "node:events";
import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Readable } from "node:stream";
import { text } from "node:stream/consumers";
import type { ServerSettings } from "../../../test/e2e/harness/server.ts";
import { Fixture } from "../../../test/support/harness/fixture.ts";
import { freeAddress } from "../../../test/support/harness/free-port.ts";
import { ensureProgramBundle } from "../../../test/support/programs/built-program.ts";
import { builtPackage } from "../../built-package.ts";
import { checkoutOf } from "../../checkout.ts";
import { pathOf, type Replica, type Server, startProgram, startReplica } from "../../processes.ts";
import type { Metered, Usage } from "../meters.ts";

export const SAMPLER = "lag-on-signal.ts";

/**
 * Writes a command's usage to the fourth descriptor. It is plain JavaScript, because loading TypeScript would add to
 * that usage. The peak memory comes from the status file, because `maxRSS` is inherited from this process.
 */
const USAGE_ON_EXIT = `data:text/javascript,${encodeURIComponent(`
  const { readFileSync, writeSync } = process.getBuiltinModule("fs");
  process.on("exit", () => {
    const maxRSS = Number(readFileSync("/proc/self/status", "utf8").match(/VmHWM:\\s+(\\d+)/)[1]);
    writeSync(3, JSON.stringify({ ...process.resourceUsage(), maxRSS }));
  });
`)}`;

const COMMAND_LIMITS = { timeoutMs: 120_000, heapMb: 1_024 };

/** The unit in which the kernel reports a process's writes. */
const BLOCK_BYTES = 512;

export type Running = Replica & Metered;

export interface CommandResult {
  readonly output: string;
  readonly usage: Usage;
}

export function sampled<S extends Server>(server: S): S & Metered {
  return { ...server, lagOutput: server.output };
}

/** Writes a file into a folder of the current fixture. @returns its path */
export function newFile(name: string, content: string): string {
  const path = join(Fixture.current.newFolder(), name);
  writeFileSync(path, content);
  return path;
}

export class Product {
  readonly main: string;
  readonly #library: string;
  readonly #built: string | undefined;

  /** @param beside another commit to measure, whose library then runs from its sources */
  constructor(beside: string | undefined) {
    if (beside === undefined) {
      this.#built = builtPackage();
      this.main = join(this.#built, "dist/apps/cli/main.js");
      this.#library = join(this.#built, "dist/apps/library/main.js");
    } else {
      this.main = ensureProgramBundle(checkoutOf(beside));
      this.#library = join(checkoutOf(beside), "src/apps/library/main.ts");
    }
  }

  [Symbol.dispose](): void {
    if (this.#built) rmSync(this.#built, { recursive: true, force: true });
  }

  /** A single server with a state directory, which is settled at once. */
  async startServer(settings: Partial<ServerSettings> = {}, isSampled = true): Promise<Running> {
    const usual = { stateDir: Fixture.current.newFolder(), settleAfter: "0s" };
    const server = await startReplica([...node(isSampled), this.main], { ...usual, ...settings });
    return isSampled ? sampled(server) : server;
  }

  /**
   * Resolves when `/ready` succeeds.
   * @param isSampled whether it reports its stalls. That takes more CPU time than an idle agent uses.
   */
  async startProxy(
    role: "agent" | "gateway",
    controlPlane: string,
    settings: object,
    isSampled = true,
  ): Promise<Running> {
    const [address, admin] = [await freeAddress(), await freeAddress()];
    const port = "programs" in settings ? {} : { [role === "agent" ? "listen" : "http"]: address };
    const usual = { controlPlane: [controlPlane], admin, stateDir: Fixture.current.newFolder() };
    const config = newFile("settings.json", JSON.stringify({ ...usual, ...port, ...settings }));
    const command = [...node(isSampled), this.main, role, "--config", config];
    const isReady = async (): Promise<boolean> => (await fetch(`http://${admin}/ready`)).ok;
    const proxy = { ...(await startProgram(`the ${role}`, command, address, isReady)), admin };
    return isSampled ? sampled(proxy) : proxy;
  }

  /** Resolves when `Mesh.connect` has resolved in an application that subscribes to all services. */
  async startLibrary(controlPlane: string): Promise<Server & Metered> {
    const address = await freeAddress();
    const script = pathOf("growth/setup/library-app.ts");
    const command = [...node(true), script, this.#library, controlPlane, address];
    return sampled(await startProgram("the library's application", command, address));
  }

  /** Runs `weir` in an empty folder. @throws Error unless it ends with one of the exit codes */
  async command(args: readonly string[], exitCodes = [0]): Promise<CommandResult> {
    const flags = [`--max-old-space-size=${COMMAND_LIMITS.heapMb}`, "--import", USAGE_ON_EXIT];
    const child = Fixture.current.spawn(process.execPath, [...flags, this.main, ...args], {
      cwd: Fixture.current.newFolder(),
      stdio: ["ignore", "pipe", "pipe", "pipe"],
      timeout: COMMAND_LIMITS.timeoutMs,
      killSignal: "SIGKILL",
    });
    const streams = child.stdio.slice(1).map((stream) => text(stream as Readable));
    const [code, signal] = await once(child, "exit");
    const [stdout, stderr = "", report = ""] = await Promise.all(streams);
    if (!exitCodes.includes(code))
      throw new Error(`weir ${args[0]} ended with ${code ?? signal}: ${stderr.slice(0, 300)}`);
    const used = JSON.parse(report) as NodeJS.ResourceUsage;
    const usage = {
      cpuMs: (used.userCPUTime + used.systemCPUTime) / 1_000,
      writtenBytes: used.fsWrite * BLOCK_BYTES,
      memoryBytes: used.maxRSS * 1_024,
    };
    return { output: stdout + stderr, usage };
  }
}

function node(isSampled: boolean): string[] {
  return [process.execPath, ...(isSampled ? ["--import", pathOf(SAMPLER)] : [])];
}
