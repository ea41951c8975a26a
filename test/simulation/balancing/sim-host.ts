import type { LoadReport } from "../../../src/core/balancing/load-report.ts";
import { ServedLoad } from "../../../src/core/balancing/served-load.ts";
import type { AttemptOutcome } from "../../../src/core/model/attempt-outcome.ts";
import type { Timeline } from "../timeline.ts";
import { LatenciesByLoad, type Probe } from "./prequal-server.ts";
import { ALWAYS_IDLE, type Scenario } from "./scenarios.ts";
import type { Cores } from "./shared-cores.ts";

const FAILS_AFTER_MS = 1;

/** @param report what the instance says about itself; `undefined` when it does not */
export type Answer = (outcome: AttemptOutcome, report: LoadReport | undefined) => void;

/** An instance, and the agent beside it that measures and reports. */
export class SimHost {
  readonly cores: Cores;
  fault: Scenario["fault"];
  /** Requests on their way to it or there: more than anybody can know. */
  assigned = 0;
  readonly #timeline: Timeline;
  readonly #served: ServedLoad;
  readonly #scenario: Scenario;
  readonly #index: number;
  /** Reports that are not old enough yet, and the newest one that is. */
  readonly #reports: { readonly atMs: number; readonly report: LoadReport }[] = [];
  /** Kept from the first probe on. */
  #latencies: LatenciesByLoad | undefined;
  #inFlight = 0;
  /** Of ten. */
  #turn = 0;

  constructor(timeline: Timeline, cores: Cores, scenario: Scenario, index: number) {
    this.#timeline = timeline;
    this.cores = cores;
    this.#served = new ServedLoad(timeline.nowMs);
    this.#scenario = scenario;
    this.#index = index;
  }

  /** @returns cancels the request */
  serve(demandMs: number, answer: Answer): () => void {
    const request = this.#served.begin(this.#timeline.nowMs);
    const found = this.#inFlight;
    this.#inFlight += 1;
    const end = (outcome: AttemptOutcome): void => {
      this.assigned -= 1;
      this.#inFlight -= 1;
      this.#served.end(request, outcome, this.#timeline.nowMs);
    };
    const answered = (outcome: AttemptOutcome): void => {
      end(outcome);
      this.#latencies?.add(found, this.#timeline.nowMs - request.startedAtMs);
      answer(outcome, this.#report());
    };
    const stop = this.#run(demandMs, answered);
    return () => {
      stop();
      end("cancelled");
    };
  }

  /** What it tells a probe of Prequal. */
  probe(): Probe {
    this.#latencies ??= new LatenciesByLoad();
    return { inFlight: this.#inFlight, latencyMs: this.#latencies.medianAt(this.#inFlight) };
  }

  #report(): LoadReport | undefined {
    if (this.fault === "lies") return ALWAYS_IDLE;
    const { says, reportAgeMs = 0 } = this.#scenario;
    const measured = this.#aged(this.#served.report(this.#timeline.nowMs), reportAgeMs);
    return says === undefined ? measured : says(measured, this.#index);
  }

  /** A report of so long ago; the first one before there was any. */
  #aged(report: LoadReport, ageMs: number): LoadReport {
    if (ageMs === 0) return report;
    const { nowMs } = this.#timeline;
    this.#reports.push({ atMs: nowMs, report });
    while ((this.#reports[1]?.atMs ?? nowMs) < nowMs - ageMs) this.#reports.shift();
    return this.#reports[0]?.report ?? report;
  }

  /** Three of ten, and never two in a row. */
  #failsNow(): boolean {
    if (this.fault !== "fails_often") return false;
    this.#turn = (this.#turn + 3) % 10;
    return this.#turn < 3;
  }

  #run(demandMs: number, answered: (outcome: AttemptOutcome) => void): () => void {
    if (this.fault === "hangs") return () => {};
    const { maxInFlight = Number.POSITIVE_INFINITY } = this.#scenario;
    if (this.fault === "fails" || this.#failsNow() || this.#inFlight > maxInFlight)
      return this.#timeline.after(FAILS_AFTER_MS, () => answered("failure"));
    return this.cores.run(demandMs, () => answered("success"));
  }
}
