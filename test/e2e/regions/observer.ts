import { setTimeout as delay } from "node:timers/promises";
import type { Flow, Guarantee, Situation, Tolerance } from "./history.ts";
import { History } from "./history.ts";
import type { Environment } from "./region.ts";

/** The time limits that the guarantees state. */
export const LIMITS_MS = {
  failover: 5_000,
  return: 10_000,
  agreement: 10_000,
  revocation: 5_000,
  drainNotice: 2_000,
};

/** The limit for a step that has no guaranteed duration. */
export const PATIENCE_MS = 45_000;

/** Records faults, tolerances and the results of checks in the history. */
export class Observer {
  readonly history = new History();
  /** A small run shares its machine with other tests, so it waits for each outcome instead of timing it. */
  readonly isTimed: boolean;
  readonly #environment: Environment;

  constructor(environment: Environment, isTimed: boolean) {
    this.#environment = environment;
    this.isTimed = isTimed;
  }

  nowMs(): number {
    return this.#environment.recorder.nowMs();
  }

  fault(guarantee: Guarantee, name: string): void {
    this.#environment.stage.note(name);
    this.history.faults.push({ name, guarantee, startMs: this.nowMs() });
  }

  /** @returns a function that ends the tolerance after the given time */
  tolerate(
    outcome: Tolerance["outcome"],
    selects: (flow: Flow) => boolean,
  ): (afterMs?: number) => void {
    const tolerance = { outcome, selects, startMs: this.nowMs(), endMs: Number.POSITIVE_INFINITY };
    this.history.tolerances.push(tolerance);
    return (afterMs = 0) => {
      tolerance.endMs = this.nowMs() + afterMs;
    };
  }

  /** @param detail describes the violation */
  expect(situation: Situation, holds: boolean, detail: string, isWronglyAllowed = false): void {
    this.history.observed.add(situation);
    if (holds) return;
    this.#environment.stage.note(`VIOLATION of ${situation}: ${detail}`);
    this.history.reported.push({
      guarantee: situation.split("/")[0] as Guarantee,
      atMs: this.nowMs(),
      detail,
      isWronglyAllowed,
    });
  }

  expectRefused(situation: Situation, isAllowed: boolean, what: string): void {
    this.expect(situation, !isAllowed, `wrongly allowed: ${what}`, true);
  }

  /** Waits until `pending` lists nothing. It keeps waiting after the limit, so that one delay causes one violation. */
  async expectWithin(
    situation: Situation,
    limitMs: number,
    what: string,
    pending: () => Promise<readonly string[]> | readonly string[],
  ): Promise<void> {
    const startMs = this.nowMs();
    let late: readonly string[] = [];
    for (let waitedMs = 0; waitedMs < PATIENCE_MS; await delay(250)) {
      waitedMs = this.nowMs() - startMs;
      const left = await pending();
      if (left.length === 0) break;
      if (waitedMs >= (this.isTimed ? limitMs : PATIENCE_MS)) late = left;
    }
    const took = `${what}: ${this.nowMs() - startMs} ms`;
    this.#environment.stage.note(`  ${took}`);
    this.expect(situation, late.length === 0, `${took}, waiting for ${late.join(", ")}`);
  }
}
