/** Starts and ends the processes of a bench. */

import type { ChildProcess } from "node:child_process";
import { readdirSync, readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { type ServerSettings, serverArguments } from "../test/e2e/harness/server.ts";
import { Fixture } from "../test/support/harness/fixture.ts";
import { freeAddress } from "../test/support/harness/free-port.ts";
import { acceptsConnections } from "../test/support/harness/local-server.ts";
import { waitUntil } from "../test/support/harness/wait-until.ts";
import { ensureProgramBundle } from "../test/support/programs/built-program.ts";

/** Java, and Node under valgrind, start slowly on a busy machine. */
const START_TIMEOUT_MS = 180_000;

export interface Server {
  readonly address: string;
  readonly pid: number;
  /** The latest output. */
  output(): string;
  stop(): Promise<void>;
}

/** Both servers collect garbage on a signal, and have Node's default heap size. */
export const NODE_FLAGS = ["--expose-gc", "--import", pathOf("gc-on-signal.ts")];

const NODE = [process.execPath, ...NODE_FLAGS];

export const SOURCE_MAIN = pathOf("../src/apps/cli/main.ts");

export function startRawServer(): Promise<Server> {
  return startScript("watch/raw-server.ts");
}

export function startEchoServer(): Promise<Server> {
  return startScript("register/echo-server.ts");
}

async function startScript(file: string): Promise<Server> {
  const address = await freeAddress();
  return startProgram(file, [...NODE, pathOf(file), address], address);
}

/** One replica that is settled at once, which would otherwise take 30 seconds. @param flags more of `weir server` */
export async function startWeirServer(flags: readonly string[] = []): Promise<Server> {
  const fixture = new Fixture();
  const settings = { stateDir: fixture.newFolder(), settleAfter: "0s", flags };
  const server = await fixture.enter(() =>
    startReplica([...NODE, ensureProgramBundle()], settings),
  );
  return { ...server, stop: () => fixture.close() };
}

/** One replica with default settings that keeps no state. */
export function startBareWeirServer(): Promise<Server> {
  return startReplica([...NODE, SOURCE_MAIN], {}, "healthz");
}

export interface Replica extends Server {
  /** `HOST:PORT` of its HTTP port. */
  readonly admin: string;
}

/**
 * Starts `weir server` without the IPC channel and the compile cache that a `Stage` adds, which would be measured too.
 * @param weir the command up to its arguments
 * @param settings default to free ports and no state directory
 * @param page the admin page that must succeed before this function resolves
 */
export async function startReplica(
  weir: readonly string[],
  settings: Partial<ServerSettings>,
  page: "readyz" | "healthz" = "readyz",
): Promise<Replica> {
  const { address = await freeAddress(), adminAddress: admin = await freeAddress() } = settings;
  const args = serverArguments({ stateDir: "none", ...settings, address, adminAddress: admin });
  const isUp = async (): Promise<boolean> => (await fetch(`http://${admin}/${page}`)).ok;
  return { ...(await startProgram("the replica", [...weir, ...args], address, isUp)), admin };
}

/** Starts any server and resolves once it is up. @param isUp by default, whether `address` accepts connections. */
export async function startProgram(
  name: string,
  [program = "", ...args]: readonly string[],
  address: string,
  isUp: () => Promise<boolean> = () => accepts(address),
): Promise<Server> {
  const child = Fixture.current.spawn(program, args, { stdio: ["ignore", "pipe", "pipe"] });
  let output = "";
  const keep = (text: Buffer): void => {
    output = (output + text.toString()).slice(-64_000);
  };
  child.stdout?.on("data", keep);
  child.stderr?.on("data", keep);
  child.once("error", (error) => keep(Buffer.from(error.message)));
  const hasFailed = (): boolean => Boolean(child.exitCode ?? child.signalCode);
  try {
    await waitUntil(`${name} is up`, () => hasFailed() || isUp(), { timeoutMs: START_TIMEOUT_MS });
    if (hasFailed()) throw new Error(`It exited with ${child.exitCode ?? child.signalCode}.`);
  } catch (cause) {
    throw new Error(`${name} did not start:\n${output}`, { cause });
  }
  return { address, pid: child.pid ?? 0, output: () => output, stop: () => end(child) };
}

export function accepts(address: string): Promise<boolean> {
  const [host, port] = address.split(":");
  return acceptsConnections(Number(port), host);
}

/** Starts a program of the bench that is controlled by messages. */
export function startChild(file: string): ChildProcess {
  return Fixture.current.spawn(process.execPath, [...process.execArgv, pathOf(file)], {
    stdio: ["ignore", "inherit", "inherit", "ipc"],
  });
}

export function end(child: ChildProcess): Promise<void> {
  if (child.exitCode !== null || child.signalCode !== null) return Promise.resolve();
  return new Promise((resolve) => {
    child.once("exit", () => resolve());
    child.kill("SIGKILL");
  });
}

/** Resident memory in bytes (Linux). */
export function residentBytes(pid: number): number {
  const match = /^VmRSS:\s+(\d+) kB$/m.exec(readFileSync(`/proc/${pid}/status`, "utf8"));
  if (match === null) throw new Error(`no resident memory of process ${pid}`);
  return Number(match[1]) * 1_024;
}

/** Bytes in use in V8's heap and outside of it, after a full collection (see gc-on-signal.ts). */
export async function heldBytes(server: Server): Promise<number> {
  const before = server.output().split("memory ").length;
  collectGarbage(server.pid);
  await waitUntil(
    "the server's memory is known",
    () => {
      const lines = server.output().split("memory ");
      return lines.length > before && lines.at(-1)?.includes("\n");
    },
    { timeoutMs: START_TIMEOUT_MS },
  );
  return Number.parseInt(server.output().split("memory ").at(-1) ?? "", 10);
}

/** The kernel counts in hundredths of a second. */
const TICK_MS = 10;

/** Processor time of all threads of a process, user and system, in milliseconds (Linux). */
export function cpuMs(pid: number): number {
  const stat = readFileSync(`/proc/${pid}/stat`, "utf8");
  // The name before the last parenthesis may contain spaces.
  const fields = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
  return (Number(fields[11]) + Number(fields[12])) * TICK_MS;
}

/** @returns a function that reads the CPU time that the processes have used since this call */
export function cpuSince(processes: readonly { readonly pid: number }[]): () => number {
  const usedMs = (): number => processes.reduce((sum, { pid }) => sum + cpuMs(pid), 0);
  const beforeMs = usedMs();
  return () => usedMs() - beforeMs;
}

/** As `cpuMs`, but exact, and without threads that have ended. */
export function allThreadsMs(pid: number): number {
  const runNs = readdirSync(`/proc/${pid}/task`).map((thread) =>
    Number.parseInt(readFileSync(`/proc/${pid}/task/${thread}/schedstat`, "utf8"), 10),
  );
  return runNs.reduce((sum, ns) => sum + ns, 0) / 1e6;
}

/** Processor time of a process's main thread alone, without collector threads, in milliseconds (Linux). */
export function mainThreadMs(pid: number): number {
  const [runNs] = readFileSync(`/proc/${pid}/task/${pid}/schedstat`, "utf8").split(" ");
  return Number(runNs) / 1e6;
}

/** Triggers a full collection (see gc-on-signal.ts). */
export function collectGarbage(pid: number): void {
  process.kill(pid, "SIGUSR2");
}

/** The absolute path of a file in this folder. */
export function pathOf(file: string): string {
  return fileURLToPath(new URL(file, import.meta.url));
}
