import { endpointRank, ORDINARY_RANK } from "../../balancing/core/endpoint-class.ts";
import type { EndpointLoad } from "../../balancing/core/endpoint-load.ts";
import type { Random } from "../../shared/core/random.ts";
import type { ProbeResult } from "../../shared/probe/prober.ts";
import type { ReachabilityMonitor } from "../health/reachability.ts";
import { usualTraffic } from "../upstream/destination.ts";
import type { UpstreamService } from "../upstream/upstream-service.ts";

/** A target is unreachable if this many of its instances fail the test. An import may have thousands of instances. */
const SAMPLE_SIZE = 8;

/** Tests whether this agent can connect to failover targets, so that a blocked network is found before an outage. */
export class TargetTests {
  readonly #ejections: ReachabilityMonitor;
  readonly #random: Random;
  readonly #onChange: (target: UpstreamService) => void;
  readonly #testedAtMs = new WeakMap<UpstreamService, number>();
  readonly #running = new Set<UpstreamService>();

  constructor(
    ejections: ReachabilityMonitor,
    random: Random,
    onChange: (target: UpstreamService) => void,
  ) {
    this.#ejections = ejections;
    this.#random = random;
    this.#onChange = onChange;
  }

  testIfDue(target: UpstreamService, intervalMs: number, nowMs: number): void {
    const testedAtMs = this.#testedAtMs.get(target) ?? Number.NEGATIVE_INFINITY;
    if (nowMs - testedAtMs < intervalMs || this.#running.has(target)) return;
    const sample = this.#sampleOf(target);
    if (sample.length > 0) this.#testedAtMs.set(target, nowMs);
    this.#running.add(target);
    void this.#findProblem(target, sample).then((problem) => {
      this.#running.delete(target);
      const { imported } = target;
      // Keep the first of consecutive errors, because each names another instance and would cause a status report.
      if (imported === undefined || (imported.problem === "") === (problem === "")) return;
      imported.problem = problem;
      this.#onChange(target);
    });
  }

  #sampleOf(target: UpstreamService): EndpointLoad[] {
    const loads = [...target.loads].filter(
      ({ endpoint }) => endpointRank(endpoint) === ORDINARY_RANK,
    );
    return Array.from({ length: SAMPLE_SIZE }).flatMap(() =>
      loads.splice(Math.floor(this.#random() * loads.length), 1),
    );
  }

  async #findProblem(
    service: UpstreamService,
    [first, ...others]: readonly EndpointLoad[],
  ): Promise<string> {
    if (first === undefined) return "";
    const traffic = usualTraffic(service);
    const test = (load: EndpointLoad): Promise<ProbeResult> =>
      this.#ejections.test({ service, load, traffic });
    const { ok, detail } = await test(first);
    if (ok || (await Promise.all(others.map(test))).some((result) => result.ok)) return "";
    return `no connection to ${first.endpoint.id}: ${detail}`;
  }
}
