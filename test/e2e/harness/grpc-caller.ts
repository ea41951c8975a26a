import { createInterface } from "node:readline/promises";
import type { GrpcPrograms } from "./grpc-programs.ts";
import type { Stage, Started } from "./stage.ts";

/** What a client program tells of its calls. */
export interface GrpcReport {
  /** How many ended, by kind: `Unary`, `Long` (a megabyte each way), `ServerStream`, `ClientStream`, `BidiStream`. */
  readonly calls: Readonly<Record<string, number>>;
  /** How many each instance answered as it should. */
  readonly answered: Readonly<Record<string, number>>;
  /** One line for each call that failed. */
  readonly failures: readonly string[];
}

/** A client program with one connection to an agent. It is told a line, and answers with a report. */
export class GrpcCaller {
  readonly name: string;
  readonly #program: Started;
  readonly #lines: AsyncIterator<string>;

  constructor(stage: Stage, programs: GrpcPrograms, target: string, authority: string) {
    this.name = `${programs.language}-client`;
    this.#program = stage.foreign(this.name, programs.call(target, authority));
    const input = this.#program.child.stdout;
    if (input === null) throw new Error(`${this.name} has no stdout`);
    this.#lines = createInterface({ input })[Symbol.asyncIterator]();
  }

  /** Makes `count` unary calls, some at a time, and tells of these only. */
  equal(count: number): Promise<GrpcReport> {
    return this.#tell(`equal ${count}`);
  }

  /** Begins a steady load of calls of every kind. */
  start(): Promise<GrpcReport> {
    return this.#tell("start");
  }

  report(): Promise<GrpcReport> {
    return this.#tell("report");
  }

  /** Waits for the calls that are under way, and begins no more. */
  finish(): Promise<GrpcReport> {
    return this.#tell("finish");
  }

  stop(): void {
    this.#program.signal("SIGKILL");
  }

  async #tell(line: string): Promise<GrpcReport> {
    this.#program.child.stdin?.write(`${line}\n`);
    const { value, done } = await this.#lines.next();
    if (done === true) throw new Error(`${this.name} ended; its log says why`);
    return JSON.parse(value) as GrpcReport;
  }
}
