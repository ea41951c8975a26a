import { createInterface } from "node:readline/promises";
import type { GrpcPrograms } from "./grpc-programs.ts";
import type { SpawnedProgram, Stage } from "./stage.ts";

/** The call statistics that a gRPC client program reports. */
export interface GrpcReport {
  /** Completed calls by kind: `Unary`, `Long` (1 MB each way), `ServerStream`, `ClientStream`, `BidiStream`. */
  readonly calls: Readonly<Record<string, number>>;
  /** The number of successful calls per instance. */
  readonly answered: Readonly<Record<string, number>>;
  /** One line for each call that failed. */
  readonly failures: readonly string[];
}

/** Controls a gRPC client program that has one connection to an agent. Each command returns a report. */
export class GrpcCaller {
  readonly name: string;
  readonly #program: SpawnedProgram;
  readonly #lines: AsyncIterator<string>;

  constructor(stage: Stage, programs: GrpcPrograms, target: string, authority: string) {
    this.name = `${programs.language}-client`;
    this.#program = stage.spawnCommand(this.name, programs.call(target, authority));
    const input = this.#program.child.stdout;
    if (input === null) throw new Error(`${this.name} has no stdout`);
    this.#lines = createInterface({ input })[Symbol.asyncIterator]();
  }

  /** Makes `count` unary calls, several concurrently. The report covers only these calls. */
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

  /** Stops the load and waits for the calls in flight. */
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
