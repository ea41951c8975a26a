import type { ChildProcess, SpawnOptions } from "node:child_process";
import { Fixture } from "./fixture.ts";
import { type WaitOptions, waitUntil } from "./wait-until.ts";

/** A process with its output so far. The current fixture ends it, unless the test does so earlier. */
export class RunningProcess {
  readonly child: ChildProcess;
  /** Resolves with the exit code, or with the signal that ended the process. */
  readonly exited: Promise<number | string>;
  stdout = "";
  stderr = "";
  readonly #isGroup: boolean;
  #exit: number | string | undefined;

  /** @param options `detached` starts a process group, and signals go to the whole group. */
  constructor(command: string, args: readonly string[], options: SpawnOptions = {}) {
    this.#isGroup = options.detached === true;
    this.child = Fixture.current.spawn(command, args, {
      ...options,
      stdio: ["ignore", "pipe", "pipe"],
    });
    this.child.stdout?.setEncoding("utf8").on("data", (text: string) => {
      this.stdout += text;
    });
    this.child.stderr?.setEncoding("utf8").on("data", (text: string) => {
      this.stderr += text;
    });
    this.exited = new Promise<number | string>((resolve) => {
      this.child.once("error", (error) => resolve(error.message));
      this.child.once("close", (code, signal) => resolve(code ?? signal ?? "unknown"));
    });
    void this.exited.then((exit) => {
      this.#exit = exit;
    });
  }

  /** Resolves with the match once it appears on standard output or error. Rejects when the process ends first. */
  async line(pattern: RegExp, options?: WaitOptions): Promise<RegExpExecArray> {
    const match = () => pattern.exec(this.stdout) ?? pattern.exec(this.stderr) ?? undefined;
    const isDecided = (): boolean => match() !== undefined || this.#exit !== undefined;
    const why = await waitUntil("the line appears", isDecided, { intervalMs: 5, ...options }).then(
      () => `the process ended with ${this.#exit}`,
      () => "it took too long",
    );
    const found = match();
    if (found !== undefined) return found;
    throw new Error(`${pattern} was not printed: ${why}\n${this.stdout}${this.stderr}`);
  }

  /** Sends a signal and waits for the process to exit. */
  async end(
    signal: "SIGTERM" | "SIGINT" | "SIGHUP" | "SIGKILL" = "SIGTERM",
  ): Promise<number | string> {
    const { pid, exitCode, signalCode } = this.child;
    const isAlive = pid !== undefined && exitCode === null && signalCode === null;
    if (this.#isGroup && isAlive) process.kill(-pid, signal);
    else this.child.kill(signal);
    return await this.exited;
  }
}
