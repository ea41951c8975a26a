import { createInterface } from "node:readline";
import { waitUntil } from "../../support/harness/wait-until.ts";
import type { Started } from "../harness/stage.ts";
import { type Container, outputOf } from "./containers.ts";
import { PATIENCE_MS, type Service } from "./mesh.ts";

/** A client, in a program that knows nothing of Weir. */
export interface Client {
  readonly name: string;
  readonly calls: Service;
  readonly command: readonly string[];
}

/** The serial collector and the first compiler alone save most of a start's CPU. */
const JAVA = ["java", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "Caller"];

/**
 * Each calls twice a second, and prints `call: METHOD STATUS INSTANCE PEER`, where PEER is the address that the instance saw.
 * Those of HTTP and gRPC keep one connection, and listen on 0.0.0.0:8080 themselves.
 */
export const CLIENTS: readonly Client[] = [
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

/** Whether it is a service on port 8080 that keeps its connection. */
export const speaksHttp = ({ calls }: Client): boolean => calls === "orders" || calls === "catalog";

/** `Cancel` always fails. Its error is an answer if it comes from an instance. */
const ANSWER = /^(?:Get OK|Cancel INTERNAL|GET 200|query OK) (\S+) ([\d.]+)$/;

/** `adaptive` may avoid an instance whose first responses were slow, for up to 150 of its turns (docs/reference/balancing.md). */
const BALANCE_CALLS = 300;

/** The agent's proxy port, and the addresses of upstreams. */
const TO_AGENT = "dst 127.0.0.1:15001 or dst 127.128.0.0/9";

/** A running client, and what became of its calls. */
export class Caller {
  readonly client: Client;
  readonly container: Container;
  readonly program: Started;
  /** The instance of each call that was answered. */
  readonly answers: string[] = [];
  readonly failures: string[] = [];
  /** Answers of the method that always fails. */
  failedByDesign = 0;
  /** Calls that the instance got from another than its agent. */
  bypassed = 0;
  /** The signal also ends the client's call. */
  #isStopping = false;

  constructor(client: Client, container: Container, program: Started) {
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
      timeoutMs: PATIENCE_MS,
    });
  }

  /** @returns why its next calls do not count as balanced over these instances */
  async imbalance(instances: readonly string[]): Promise<string | undefined> {
    const before = await this.connections();
    // A call that is under way may have gone by an earlier connection.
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

  /** To its agent, each as `FROM TO`. */
  async connections(): Promise<string[]> {
    const table = await outputOf(this.container, ["ss", "-Htn", "state", "established", TO_AGENT]);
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
    if (!line.startsWith("call: ") || this.#isStopping) return;
    const outcome = line.slice("call: ".length);
    const [, instance = "", peer = ""] = ANSWER.exec(outcome) ?? [];
    if (!instance.startsWith(`${this.client.calls}-`)) {
      this.failures.push(outcome);
      return;
    }
    this.answers.push(instance);
    if (outcome.startsWith("Cancel")) this.failedByDesign++;
    if (!peer.startsWith("127.")) this.bypassed++;
  }
}
