import type { ChildProcess } from "node:child_process";
import { fileURLToPath } from "node:url";
import { Fixture } from "../harness/fixture.ts";
import type {
  LoadCommand,
  LoadOptions,
  LoadReportMessage,
  LoadTargetMode,
  LoadTestReport,
} from "./load-protocol.ts";

/** A steady load from a separate process, so that no other work delays its timers. The current fixture stops it. */
export class LoadGenerator {
  readonly #child: ChildProcess;
  readonly #waiting = new Map<number, (report: LoadTestReport) => void>();
  #exit: string | undefined;
  #lastId = 0;

  constructor(options: LoadOptions) {
    const worker = fileURLToPath(new URL("load-worker.ts", import.meta.url));
    this.#child = Fixture.current.spawn(process.execPath, [worker], {
      stdio: ["ignore", "inherit", "inherit", "ipc"],
    });
    this.#child.on("message", (message) => {
      const answer = message as LoadReportMessage;
      this.#waiting.get(answer.id)?.(answer.report);
      this.#waiting.delete(answer.id);
    });
    this.#child.once("exit", (code, signal) => {
      this.#exit = `the load generator ended with ${signal ?? code}`;
    });
    Fixture.current.defer(() => this.stop());
    const targets = options.targets.map(({ id, origin }) => ({ id, origin }));
    this.#send({ type: "start", options: { ...options, targets } });
  }

  setMode(target: string, mode: LoadTargetMode): void {
    this.#send({ type: "mode", target, mode });
  }

  /** Returns the results so far. */
  report(): Promise<LoadTestReport> {
    return this.#ask("report");
  }

  /** Stops sending, waits for requests in flight, and ends the process. */
  async finish(): Promise<LoadTestReport> {
    const report = await this.#ask("finish");
    this.stop();
    return report;
  }

  /** Ends the process at once. */
  stop(): void {
    this.#child.kill("SIGKILL");
  }

  #ask(type: "report" | "finish"): Promise<LoadTestReport> {
    if (this.#exit !== undefined) return Promise.reject(new Error(this.#exit));
    const id = ++this.#lastId;
    return new Promise((resolve, reject) => {
      const onExit = (): void => reject(new Error(this.#exit));
      this.#child.once("exit", onExit);
      this.#waiting.set(id, (report) => {
        this.#child.off("exit", onExit);
        resolve(report);
      });
      this.#send({ type, id });
    });
  }

  #send(command: LoadCommand): void {
    if (this.#exit === undefined) this.#child.send(command);
  }
}
