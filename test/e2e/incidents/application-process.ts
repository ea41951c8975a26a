import { waitUntil } from "../../support/harness/wait-until.ts";
import type { CallRecord, Order, Report } from "./application-protocol.ts";

const ANSWER_WITHIN_MS = 20_000;

/** The run's end of `application.ts`. */
export class ApplicationProcess {
  /** False once a fault has stopped the process. */
  #answers = true;
  #pid: number | undefined;
  readonly #origin: string;
  readonly #records: CallRecord[];

  /** @param records receives the records of the process */
  constructor(ip: string, port: number, records: CallRecord[]) {
    this.#origin = `http://${ip}:${port}`;
    this.#records = records;
  }

  async waitUntilStarted(): Promise<void> {
    await waitUntil(
      `the application at ${this.#origin} answers`,
      () => this.exchange().then(() => true),
      {
        intervalMs: 300,
      },
    );
  }

  /** Waits until the local agent with this admin port is connected, and its instances are healthy. */
  async waitUntilServing(adminPort: number): Promise<void> {
    for (const page of ["ready", "serving"])
      await waitUntil(
        `the agent beside ${this.#origin} is ${page}`,
        async () => (await this.#fetch(`/agent/${adminPort}/${page}`)) === 200,
        { intervalMs: 500 },
      );
  }

  /** Collects the new records, and gives the process a new order. */
  async exchange(order?: Order): Promise<void> {
    if (!this.#answers) return;
    const { pid, records } = (await this.#fetch("/", order)) as Report;
    this.#pid = pid;
    this.#records.push(...records);
  }

  signal(signal: "SIGKILL" | "SIGSTOP"): void {
    if (this.#answers && this.#pid !== undefined) process.kill(this.#pid, signal);
    this.forget();
  }

  /** Stops talking to a process that ends in another way. */
  forget(): void {
    this.#answers = false;
  }

  async #fetch(path: string, order?: Order): Promise<unknown> {
    const response = await fetch(this.#origin + path, {
      signal: AbortSignal.timeout(ANSWER_WITHIN_MS),
      ...(order && { method: "PUT", body: JSON.stringify(order) }),
    });
    return response.json();
  }
}
