import { SerialQueue } from "./serial-queue.ts";

/** Runs a task one run at a time. Calls that arrive during a run share the next run. */
export class CoalescingRunner<Input, Result> {
  readonly #task: (input: Input) => Promise<Result>;
  readonly #runs = new SerialQueue();
  #next: { input: Input; readonly result: Promise<Result> } | undefined;

  constructor(task: (input: Input) => Promise<Result>) {
    this.#task = task;
  }

  /** @returns the result of a run with this input, or with the input of a later call */
  run(input: Input): Promise<Result> {
    if (this.#next === undefined) {
      const result = this.#runs.run(() => {
        this.#next = undefined;
        return this.#task(next.input);
      });
      const next: { input: Input; readonly result: Promise<Result> } = { input, result };
      this.#next = next;
    }
    this.#next.input = input;
    return this.#next.result;
  }
}
