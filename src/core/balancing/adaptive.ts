import type { AttemptOutcome } from "../model/attempt-outcome.ts";
import type { Random } from "../model/random.ts";
import type { EndpointLoad } from "./endpoint-load.ts";
import type { LoadReport } from "./load-report.ts";
import { Mean } from "./mean.ts";
import type { Policy } from "./policy.ts";
import { ReportGuard } from "./report-guard.ts";
import { ReportPool } from "./report-pool.ts";
import { TwoChoices } from "./two-choices.ts";
import { isOfSimilarWeight } from "./weights.ts";

/** How often a new endpoint keeps its turn: all clients at once would be too much for one that just started. */
const MIN_TRIED = 0.03;

/** How many turns `#silentShare` goes back. */
const TURNS = 50;

/** How often an endpoint that reports is challenged by one that does not. Below 1, because load does less harm where it is known. */
const SILENT_CHALLENGES = 0.55;

/** The guard takes a failure for a response of this duration, so that reports which lead to failures do harm. */
const FAILURE_MS = 5_000;

/**
 * Two choices by what this client measured, and then the least loaded endpoint by its own report, which counts the requests of
 * all clients.
 * Source: Wydrowski et al., "Load is not what you should balance: Introducing Prequal", 2024. Here reports come with
 * responses instead of probes.
 */
export class Adaptive implements Policy {
  readonly #twoChoices = new TwoChoices("time");
  readonly #pool = new ReportPool();
  readonly #guard: ReportGuard;
  /** Of the endpoints that responded, how many do not report. A new one is probably like the others. */
  readonly #silentShare = new Mean();

  /** @param guard of the same service's endpoints; default: its own */
  constructor(guard = new ReportGuard()) {
    this.#guard = guard;
  }

  update(candidates: readonly EndpointLoad[]): void {
    this.#twoChoices.update(candidates);
    this.#pool.update(candidates);
  }

  reported(load: EndpointLoad, report: LoadReport, nowMs: number): void {
    load.report = report;
    load.reportedAtMs = nowMs;
    load.isReportUsed = false;
    this.#pool.add(load, report);
  }

  ended(outcome: AttemptOutcome, startedAtMs: number, responseMs: number): void {
    if (outcome === "success") this.#guard.ended(startedAtMs, responseMs);
    if (outcome === "failure") this.#guard.ended(startedAtMs, Math.max(FAILURE_MS, responseMs));
  }

  pick(nowMs: number, random: Random): EndpointLoad | undefined {
    const holder = this.#twoChoices.nextHolder(random);
    const challenger = this.#twoChoices.challenger(random);
    if (holder === undefined || challenger === undefined) return holder;
    const usesReports = this.#pool.canAdvise(holder, nowMs) && this.#guard.trusts(nowMs);
    const isLeftToReports = usesReports && reportsCompare(holder, challenger, random);
    const winner = isLeftToReports ? holder : this.#twoChoices.winner(holder, challenger, random);
    return usesReports && !this.#isSilent(winner, random)
      ? this.#pool.take(winner, random)
      : winner;
  }

  /** Whether to decide without a report of this endpoint. */
  #isSilent({ report, errors, inFlight }: EndpointLoad, random: Random): boolean {
    if (report === undefined && errors.count === 0) {
      return inFlight === 0 && random() < Math.max(MIN_TRIED, this.#silentShare.value);
    }
    this.#silentShare.add(report === undefined ? 1 : 0, TURNS);
    return report === undefined;
  }
}

/** Whether reports decide between two endpoints better than this client's own requests do. */
function reportsCompare(holder: EndpointLoad, challenger: EndpointLoad, random: Random): boolean {
  if (holder.report === undefined || holder.isFailing) return false;
  if (!isOfSimilarWeight(holder, challenger)) return false;
  return challenger.report !== undefined || random() >= SILENT_CHALLENGES;
}
