import { createInterface } from "node:readline";
import { waitUntil } from "../../support/harness/wait-until.ts";
import type { SpawnedProgram } from "../harness/stage.ts";
import { runInContainer, type SimulatedContainer } from "./containers.ts";
import { type AppServiceName, WAIT_TIMEOUT_MS } from "./mesh.ts";

/** A client program that is unaware of Weir. */
export interface AppClientProgram {
  readonly name: string;
  readonly calls: AppServiceName;
  readonly command: readonly string[];
}

/** The serial collector and C1-only compilation save most of the JVM's startup CPU. */
const JAVA = ["java", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "Caller"];

/**
 * Each client calls twice a second, and prints `call: METHOD STATUS INSTANCE PEER`. PEER is the address that the
 * instance saw. HTTP and gRPC clients keep one connection, and also listen on 0.0.0.0:8080.
 */
export const CLIENT_PROGRAMS: readonly AppClientProgram[] = [
  { name: "grpc-go", calls: "orders", command: ["caller"] },
  { name: "grpc-java", calls: "orders", command: [...JAVA, "grpc"] },
  { name: "grpcio", calls: "orders", command: ["python3", "programs/caller.py", "grpc"] },
  { name: "grpc-js", calls: "orders", command: ["node", "programs/caller.mjs"] },
  { name: "httpclient", calls: "catalog", command: [...JAVA, "http"] },
  { name: "requests", calls: "catalog", command: ["python3", "programs/caller.py", "http"] },
  { name: "curl", calls: "catalog", command: ["sh", "programs/caller.sh", "curl"] },
  { name: "psql", calls: "postgres", command: ["sh", "programs/caller.sh", "psql"] },
  { name: "redis-cli", calls: "redis", command: ["sh", "programs/caller.sh", "redis-cli"] },
];

/** Whether the client uses HTTP or gRPC. Such clients keep one connection, and listen on port 8080. */
export const speaksHttp = ({ calls }: AppClientProgram): boolean =>
  calls === "orders" || calls === "catalog";

/** Matches an instance's response. `Cancel` always fails, so its error counts as a valid response. */
const ANSWER = /^(?:Get OK|Cancel INTERNAL|GET 200|query OK) (\S+) ([\d.]+)$/;

/** Generous because `adaptive` may skip an initially slow instance for 150 turns (docs/reference/balancing.md). */
const BALANCE_CALLS = 300;

/** An agent with a command chooses a free proxy port, and names it in this line. */
const PROXY_BANNER = /^requests to services +http:\/\/(\S+)/;

/** An `ss` filter for connections to upstream addresses. On port 15005, the agent itself checks its capture rules. */
const TO_UPSTREAMS = "( dst 127.128.0.0/9 and not dport = :15005 )";

/** A running client and the outcomes of its calls. */
export class RunningClient {
  readonly client: AppClientProgram;
  readonly container: SimulatedContainer;
  readonly program: SpawnedProgram;
  /** The name of the responding instance for each call that got a response. */
  readonly answers: string[] = [];
  readonly failures: string[] = [];
  /** The number of responses from the method that always fails. */
  failedByDesign = 0;
  /** The number of calls that reached an instance without passing through its agent. */
  bypassed = 0;
  /** Set during shutdown, to ignore the call that the stop signal interrupts. */
  #isStopping = false;
  #proxyAddress: string | undefined;

  constructor(client: AppClientProgram, container: SimulatedContainer, program: SpawnedProgram) {
    this.client = client;
    this.container = container;
    this.program = program;
    for (const input of [program.child.stdout, program.child.stderr])
      if (input !== null) createInterface({ input }).on("line", (line) => this.#hear(line));
  }

  get requests(): number {
    return this.answers.length + this.failures.length;
  }

  async nextCall(): Promise<void> {
    const before = this.requests;
    await waitUntil(`${this.container.name} calls`, () => this.requests > before, {
      timeoutMs: WAIT_TIMEOUT_MS,
    });
  }

  /** @returns why the next calls are not balanced over `instances`, or `undefined` if they are */
  async imbalance(instances: readonly string[]): Promise<string | undefined> {
    const before = await this.connections();
    // Skip the call in flight, which may have used an earlier connection.
    await this.nextCall();
    const first = this.answers.length;
    const missed = () => instances.filter((name) => !this.answers.includes(name, first));
    for (let calls = 0; calls < BALANCE_CALLS && missed().length > 0; calls++)
      await this.nextCall();
    if (missed().length > 0) return `${BALANCE_CALLS} calls missed ${missed().join(", ")}`;
    if (!speaksHttp(this.client)) return undefined;
    const after = await this.connections();
    const isOne = before.length === 1 && before.join() === after.join();
    return isOne ? undefined : `not one connection, but [${before}] and then [${after}]`;
  }

  /** Returns the client's connections to its agent, each as `FROM TO`. */
  async connections(): Promise<string[]> {
    const table = await runInContainer(this.container, [
      "ss",
      "-Htn",
      "state",
      "established",
      `dst ${this.#proxyAddress} or ${TO_UPSTREAMS}`,
    ]);
    return Array.from(
      table.matchAll(/^\d+\s+\d+\s+(\S+)\s+(\S+)/gm),
      (row) => `${row[1]} ${row[2]}`,
    );
  }

  async stop(): Promise<void> {
    this.#isStopping = true;
    this.program.signal("SIGTERM");
    await this.program.exited;
  }

  #hear(line: string): void {
    this.#proxyAddress ??= PROXY_BANNER.exec(line)?.[1];
    if (!line.startsWith("call: ") || this.#isStopping) return;
    const outcome = line.slice("call: ".length);
    const [, instance = "", peer = ""] = ANSWER.exec(outcome) ?? [];
    if (!instance.startsWith(`${this.client.calls}-`)) {
      this.failures.push(outcome);
      return;
    }
    this.answers.push(instance);
    if (outcome.startsWith("Cancel")) this.failedByDesign++;
    // Through the mesh, the instance sees its own address.
    if (peer.replace("::ffff:", "") === this.container.ip) this.bypassed++;
  }
}
