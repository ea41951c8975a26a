import { execFile } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import type { CleanupStack } from "../../src/shared/process/cleanup-stack.ts";
import { freePort } from "../../test/support/harness/free-port.ts";
import { ensureProgramBundle } from "../../test/support/programs/built-program.ts";
import { type Server, startProgram } from "../processes.ts";
import { DEADLINE_MS } from "./clients.ts";

/** A Weir process with its metrics. */
export interface Subject extends Server {
  /** Asks the admin port, as an orchestrator does. */
  isReady(): Promise<boolean>;
  /** Returns the sum of all series of a metric. */
  total(metric: string): Promise<number>;
}

/** Returns an unused address on loopback. */
export const freeAddress = async (): Promise<string> => `127.0.0.1:${await freePort()}`;

/** Runs the packaged programs with default settings, and keeps their files in one folder. */
export class Programs {
  readonly #started: Subject[];
  readonly #folder: string;
  readonly #cleanup: CleanupStack;

  /** @param started collects the processes */
  constructor(folder: string, cleanup: CleanupStack, started: Subject[]) {
    this.#started = started;
    this.#folder = folder;
    this.#cleanup = cleanup;
  }

  path(name: string): string {
    return join(this.#folder, name);
  }

  jsonFile(name: string, content: object): string {
    writeFileSync(this.path(name), JSON.stringify(content));
    return this.path(name);
  }

  /** Runs a command to its end, and returns its output. */
  async run(...args: string[]): Promise<string> {
    return (
      await promisify(execFile)(process.execPath, [ensureProgramBundle(), ...args])
    ).stdout.trim();
  }

  /** @param name also names the state directory */
  async start(
    verb: "server" | "agent" | "gateway",
    flags: readonly string[],
    name: string = verb,
  ): Promise<Subject> {
    const [address, admin] = [await freeAddress(), await freeAddress()];
    const ports = [verb === "gateway" ? "--https" : "--listen", address, "--admin", admin];
    const command = [process.execPath, ensureProgramBundle(), verb, ...ports, ...flags];
    command.push("--state-dir", this.path(name));
    const readyUrl = `http://${admin}/${verb === "server" ? "readyz" : "ready"}`;
    const isReady = async (): Promise<boolean> =>
      (await fetch(readyUrl, { signal: AbortSignal.timeout(DEADLINE_MS) })).ok;
    const program = await startProgram(name, command, address, isReady);
    this.#cleanup.defer(program.stop);
    const subject: Subject = { ...program, isReady, total: (metric) => totalAt(admin, metric) };
    this.#started.push(subject);
    return subject;
  }
}

async function totalAt(admin: string, metric: string): Promise<number> {
  const text = await (await fetch(`http://${admin}/metrics`)).text();
  const samples = text.matchAll(new RegExp(`^${metric}(?:\\{.*\\})? (\\S+)$`, "gm"));
  return [...samples].reduce((sum, [, value]) => sum + Number(value), 0);
}
