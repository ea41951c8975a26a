/** Starts and ends the processes of a bench. */

import { type ChildProcess, fork, spawn } from "node:child_process";
import { mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { connect } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { freePort } from "../test/support/harness/free-port.ts";
import { waitUntil } from "../test/support/harness/wait-until.ts";
import { ensureProgramBundle } from "../test/support/programs/built-program.ts";

/** Java, and Node under valgrind, start slowly on a busy machine. */
const START_TIMEOUT_MS = 180_000;

/** Running processes, which are killed when the bench ends. */
const running = new Set<ChildProcess>();
process.on("exit", () => {
  for (const child of running) child.kill("SIGKILL");
});

export interface Server {
  readonly address: string;
  readonly pid: number;
  /** The latest output. */
  output(): string;
  stop(): Promise<void>;
}

/** Both servers collect garbage on a signal, and have Node's default heap size. */
export const NODE_FLAGS = ["--expose-gc", "--import", pathOf("gc-on-signal.ts")];

export async function startRawServer(): Promise<Server> {
  const address = `127.0.0.1:${await freePort()}`;
  return start("the raw server", [pathOf("watch/raw-server.ts"), address], address, () =>
    accepts(address),
  );
}

/** One replica that is settled at once, which would otherwise take 30 seconds. @param flags more of `weir server` */
export async function startWeirServer(flags: readonly string[] = []): Promise<Server> {
  const address = `127.0.0.1:${await freePort()}`;
  const admin = `127.0.0.1:${await freePort()}`;
  const state = mkdtempSync(join(tmpdir(), "weir-bench-state-"));
  const args = [ensureProgramBundle(), "server", "--listen", address, "--admin", admin];
  args.push("--state-dir", state, "--settle-after", "0s", ...flags);
  const server = await start(
    "the weir server",
    args,
    address,
    async () => (await fetch(`http://${admin}/readyz`)).ok,
  );
  const stop = async (): Promise<void> => {
    await server.stop();
    rmSync(state, { recursive: true, force: true });
  };
  return { ...server, stop };
}

/** One replica with default settings that keeps no state. */
export async function startBareWeirServer(): Promise<Server> {
  const address = `127.0.0.1:${await freePort()}`;
  const admin = `127.0.0.1:${await freePort()}`;
  const args = [pathOf("../src/apps/cli/main.ts"), "server", "--listen", address, "--admin", admin];
  args.push("--state-dir", "none");
  return start("weir", args, address, async () => (await fetch(`http://${admin}/healthz`)).ok);
}

export async function startEchoServer(): Promise<Server> {
  const address = `127.0.0.1:${await freePort()}`;
  return start("echo", [pathOf("register/echo-server.ts"), address], address, () =>
    accepts(address),
  );
}

async function start(
  name: string,
  args: readonly string[],
  address: string,
  isUp: () => Promise<boolean>,
): Promise<Server> {
  return startProgram(name, [process.execPath, ...NODE_FLAGS, ...args], address, isUp);
}

/** Starts any server and resolves once it is up. @param isUp by default, whether `address` accepts connections. */
export async function startProgram(
  name: string,
  [program = "", ...args]: readonly string[],
  address: string,
  isUp: () => Promise<boolean> = () => accepts(address),
): Promise<Server> {
  const child = spawn(program, args, { stdio: ["ignore", "pipe", "pipe"] });
  running.add(child);
  let output = "";
  const keep = (text: Buffer): void => {
    output = (output + text.toString()).slice(-64_000);
  };
  child.stdout.on("data", keep);
  child.stderr.on("data", keep);
  child.once("error", (error) => keep(Buffer.from(error.message)));
  child.once("exit", () => running.delete(child));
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
  return new Promise((resolve) => {
    const socket = connect(Number(port), host);
    socket.once("connect", () => {
      socket.destroy();
      resolve(true);
    });
    socket.once("error", () => resolve(false));
  });
}

/** Starts a program of the bench that is controlled by messages. */
export function startChild(file: string): ChildProcess {
  const child = fork(pathOf(file), { stdio: ["ignore", "inherit", "inherit", "ipc"] });
  running.add(child);
  child.once("exit", () => running.delete(child));
  return child;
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
