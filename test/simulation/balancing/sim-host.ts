import type { LoadReport } from "../../../src/balancing/core/load-report.ts";
import { ServerLoadMeter } from "../../../src/balancing/core/served-load.ts";
import type { AttemptOutcome } from "../../../src/shared/core/attempt-outcome.ts";
import type { SimTimeline } from "../timeline.ts";
import { LatenciesByLoad, type PrequalProbe } from "./prequal-server.ts";
import { ALWAYS_IDLE_REPORT, type BalancingScenario } from "./scenarios.ts";
import type { SimCpu } from "./shared-cores.ts";

const FAILS_AFTER_MS = 1;

/** @param report the instance's load report, or `undefined` if it sends none */
export type HostResponseCallback = (
  outcome: AttemptOutcome,
  report: LoadReport | undefined,
) => void;

/** A simulated instance, together with the sidecar agent that measures and reports its load. */
export class SimHost {
  readonly cores: SimCpu;
  fault: BalancingScenario["fault"];
  /** The number of requests at this host or in transit to it. Only the oracle balancers can know this. */
  assigned = 0;
  readonly #timeline: SimTimeline;
  readonly #served: ServerLoadMeter;
  readonly #scenario: BalancingScenario;
  readonly #index: number;
  /** The queue that delays load reports: the newest report that is old enough, followed by the younger reports. */
  readonly #reports: { readonly atMs: number; readonly report: LoadReport }[] = [];
  /** The latency history for Prequal, recorded only after the first probe. */
  #latencies: LatenciesByLoad | undefined;
  #inFlight = 0;
  /** A counter modulo 10 that selects the failing requests of the `fails_often` fault. */
  #turn = 0;

  constructor(timeline: SimTimeline, cores: SimCpu, scenario: BalancingScenario, index: number) {
    this.#timeline = timeline;
    this.cores = cores;
    this.#served = new ServerLoadMeter(timeline.nowMs);
    this.#scenario = scenario;
    this.#index = index;
  }

  /**
   * Serves a request.
   * @returns a function that cancels the request
   */
  serve(demandMs: number, answer: HostResponseCallback): () => void {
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

  /** Responds to a Prequal probe. */
  probe(): PrequalProbe {
    this.#latencies ??= new LatenciesByLoad();
    return { inFlight: this.#inFlight, latencyMs: this.#latencies.medianAt(this.#inFlight) };
  }

  #report(): LoadReport | undefined {
    if (this.fault === "lies") return ALWAYS_IDLE_REPORT;
    const { says, reportAgeMs = 0 } = this.#scenario;
    const measured = this.#aged(this.#served.report(this.#timeline.nowMs), reportAgeMs);
    return says === undefined ? measured : says(measured, this.#index);
  }

  /** Returns the report from `ageMs` ago, or the first report if none is that old. */
  #aged(report: LoadReport, ageMs: number): LoadReport {
    if (ageMs === 0) return report;
    const { nowMs } = this.#timeline;
    this.#reports.push({ atMs: nowMs, report });
    while ((this.#reports[1]?.atMs ?? nowMs) < nowMs - ageMs) this.#reports.shift();
    return this.#reports[0]?.report ?? report;
  }

  /** Under the `fails_often` fault, returns true for three of every ten requests, never twice in a row. */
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
