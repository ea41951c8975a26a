import type { ChildProcess, StdioOptions } from "node:child_process";
import { createWriteStream } from "node:fs";
import { mkdtemp, readFile, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Fixture } from "../../support/harness/fixture.ts";
import type { LoadLoop, Pace, Send } from "../../support/load/load-loop.ts";
import { startLoadLoop } from "../../support/load/start-load.ts";
import { WEIR_BUNDLE_PATH as WEIR } from "../../support/programs/weir-process.ts";
import { type Nginx, type NginxOptions, startNginx } from "../../support/third-party/nginx.ts";
import type { RunOutcome } from "./scale.ts";

const COMPILE_CACHE = new URL("compile-cache.ts", import.meta.url).href;

/** The time that a program gets for its graceful shutdown before SIGKILL. */
const STOP_TIMEOUT_MS = 15_000;

/** The number of lines of each log that a failure message includes. */
const QUOTED_LINES = 12;

/** The length limit per quoted log line. Enough for an error message, but not for a whole stack trace. */
const QUOTED_CHARACTERS = 400;

/** A running `weir` process. */
export interface Program {
  readonly name: string;
  readonly pid: number;
  /** The file that contains the process's stdout and stderr. */
  readonly logPath: string;
  /** Exit code, or the signal's name. */
  readonly exited: Promise<number | string>;
  signal(signal: ProgramSignal): void;
}

/** A running program with access to its `ChildProcess`, for stdio and IPC. */
export interface SpawnedProgram extends Program {
  readonly child: ChildProcess;
}

export type ProgramSignal = NodeJS.Signals;

/** The environment of an end-to-end run: its directory, logs and progress output. Stops all processes at the end. */
export class Stage {
  readonly directory: string;
  readonly #programs = new Map<number, Program>();
  /** The paths of other processes' logs, by name. */
  readonly #otherLogs = new Map<string, string>();
  readonly #fixture = new Fixture();
  readonly #say: (line: string) => void;
  readonly #startedAt = performance.now();

  private constructor(directory: string, say: (line: string) => void) {
    this.directory = directory;
    this.#say = say;
  }

  /**
   * Runs `body`, then stops everything that it started. If the run fails, keeps the logs and reports their directory.
   * @param say receives one progress line per step.
   */
  static async run(
    say: (line: string) => void,
    body: (stage: Stage) => Promise<RunOutcome>,
  ): Promise<RunOutcome> {
    const stage = new Stage(await mkdtemp(join(tmpdir(), "weir-e2e-")), say);
    try {
      const result = await stage.#fixture.enter(() => body(stage));
      await stage.#fixture.close();
      if (result.shortfalls.length > 0) say(`logs and state: ${stage.directory}`);
      else await rm(stage.directory, { recursive: true, force: true });
      return result;
    } catch (error) {
      const logs = await stage.#quoteLogs();
      await stage.#fixture
        .close()
        .catch((cause: unknown) => say(`could not end everything: ${String(cause)}`));
      throw new Error(`${String(error)}\nLogs and state: ${stage.directory}\n${logs}`, {
        cause: error,
      });
    }
  }

  note(line: string): void {
    const seconds = ((performance.now() - this.#startedAt) / 1_000).toFixed(1);
    this.#say(`${seconds.padStart(6)} s  ${line}`);
  }

  /** Signals the running programs with this name. */
  signal(name: string, signal: ProgramSignal): void {
    for (const program of this.#programs.values())
      if (program.name === name) program.signal(signal);
  }

  /** Registers a cleanup function. Cleanups run in reverse order when the run ends. */
  onClose(close: () => Promise<unknown> | undefined): void {
    this.#fixture.defer(close);
  }

  /** The path of `NAME.log`, for a process that the stage does not start itself. A failure quotes this log too. */
  logFor(name: string): string {
    const logPath = join(this.directory, `${name}.log`);
    this.#otherLogs.set(name, logPath);
    return logPath;
  }

  /** Starts a load, which stops sending at the latest when the run ends. */
  load<Answer>(pace: Pace, send: Send<Answer>): LoadLoop<Answer> {
    return startLoadLoop(pace, send, this.#fixture);
  }

  async nginx(options: NginxOptions): Promise<Nginx> {
    const nginx = await startNginx(options);
    this.onClose(() => nginx.kill());
    return nginx;
  }

  /** Starts `weir ARGS`; its output goes to `NAME.log`. @param within see `script`. */
  weir(name: string, args: readonly string[], within: readonly string[] = []): Program {
    return this.script(name, WEIR, args, within);
  }

  /**
   * Starts a Node script with an IPC channel. The output goes to `NAME.log`.
   * @param within a wrapper command, for example to run the script in a network namespace.
   */
  script(
    name: string,
    path: string,
    args: readonly string[],
    within: readonly string[] = [],
  ): SpawnedProgram {
    const flags = path.endsWith(".ts") ? ["--import", COMPILE_CACHE] : [];
    const command = [...within, process.execPath, ...flags, path, ...args];
    return this.#start(name, command, ["ignore", "pipe", "pipe", "ipc"]);
  }

  /** Starts any command with a writable stdin. The output goes to `NAME.log`. */
  spawnCommand(name: string, command: readonly string[]): SpawnedProgram {
    return this.#start(name, command, ["pipe", "pipe", "pipe"]);
  }

  #start(name: string, command: readonly string[], stdio: StdioOptions): SpawnedProgram {
    const logPath = join(this.directory, `${name}.log`);
    const log = createWriteStream(logPath, { flags: "a" });
    const child = this.#fixture.spawn(command[0] ?? process.execPath, command.slice(1), {
      cwd: this.directory,
      stdio,
      graceMs: STOP_TIMEOUT_MS,
    });
    child.stdout?.pipe(log, { end: false });
    child.stderr?.pipe(log, { end: false });
    const pid = child.pid ?? 0;
    const exited = new Promise<number | string>((resolve) => {
      child.once("close", (code, signal) => {
        this.#programs.delete(pid);
        log.end(`(ended with ${signal ?? code})\n`);
        resolve(signal ?? code ?? "unknown");
      });
    });
    const program = {
      name,
      child,
      pid,
      logPath,
      exited,
      signal: (signal: ProgramSignal) => void child.kill(signal),
    };
    this.#programs.set(pid, program);
    return program;
  }

  /** Runs `weir ARGS` to completion. `onOutput` receives the accumulated stdout after each chunk. */
  async command(
    args: readonly string[],
    onOutput: (stdout: string) => void = () => undefined,
    within: readonly string[] = [],
    main = WEIR,
  ): Promise<{ exit: number | string; stdout: string; stderr: string }> {
    const [program = "", ...rest] = [...within, process.execPath, main, ...args];
    const child = this.#fixture.spawn(program, rest, {
      cwd: this.directory,
      stdio: ["ignore", "pipe", "pipe"],
    });
    let stdout = "";
    let stderr = "";
    child.stdout?.setEncoding("utf8").on("data", (text: string) => {
      stdout += text;
      onOutput(stdout);
    });
    child.stderr?.setEncoding("utf8").on("data", (text: string) => {
      stderr += text;
    });
    const exit = await new Promise<number | string>((resolve, reject) => {
      child.once("error", reject);
      child.once("close", (code, signal) => resolve(signal ?? code ?? "unknown"));
    });
    return { exit, stdout, stderr };
  }

  /** Runs `weir ARGS` to completion. @returns its trimmed stdout @throws Error if it fails */
  async commandOutput(args: readonly string[]): Promise<string> {
    const { exit, stdout, stderr } = await this.command(args);
    if (exit !== 0) throw new Error(`weir ${args.join(" ")} ended with ${exit}: ${stderr}`);
    return stdout.trim();
  }

  async #quoteLogs(): Promise<string> {
    const others = [...this.#otherLogs].map(([name, logPath]) => ({ name, logPath }));
    const quotes = [...this.#programs.values(), ...others].map(async ({ name, logPath }) => {
      const lines = (await readFile(logPath, "utf8").catch(() => "")).trimEnd().split("\n");
      const quoted = lines.slice(-QUOTED_LINES).map((line) => line.slice(0, QUOTED_CHARACTERS));
      return `--- ${name}\n${quoted.join("\n")}`;
    });
    return (await Promise.all(quotes)).join("\n");
  }
}
