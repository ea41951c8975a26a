import type { LoadReport } from "../../../src/balancing/core/load-report.ts";
import type { PolicyName } from "../../../src/balancing/core/policy.ts";
import type { AttemptOutcome } from "../../../src/shared/core/attempt-outcome.ts";
import { newFastRandom } from "../../../src/shared/core/fast-random.ts";
import { NO_LOCALITY } from "../../../src/shared/core/instance.ts";
import type { Random } from "../../../src/shared/core/random.ts";
import { drawExponential, drawLogNormal } from "../../support/determinism/random-times.ts";
import { endpointNamed } from "../../support/proxy/loads.ts";
import { SimTimeline } from "../timeline.ts";
import { AgentBalancer, OracleBalancer, type SimBalancer } from "./balancers.ts";
import { type BalancingResults, LatencyCollector } from "./latencies.ts";
import { SerialCore } from "./one-at-a-time.ts";
import { Prequal } from "./prequal.ts";
import type { BalancingScenario } from "./scenarios.ts";
import { SharedCores } from "./shared-cores.ts";
import { SimHost } from "./sim-host.ts";

const ONE_WAY_MS = 0.25;
const OTHER_ZONE_MS = 1;
export const REQUEST_DEADLINE_MS = 2_000;
const DEFAULT_WARM_UP_MS = 4_000;

const MEAN_CHANGE_MS = 2_000;

const COLD_SPEED = 0.1;
const WARM_AFTER_MS = 10_000;
const WARMING_STEP_MS = 50;

/** Ideal policies with perfect knowledge: they pick the shortest response time, or the least load relative to speed. */
export const ORACLE_POLICIES = ["oracle_shortest", "oracle_least"] as const;

export type SimPolicy = PolicyName | (typeof ORACLE_POLICIES)[number] | "prequal";

export interface BalancingExperiment {
  readonly scenario: BalancingScenario;
  readonly policy: SimPolicy;
  /** Offered demand as a share of the mean capacity. */
  readonly utilisation: number;
  readonly seed: number;
  readonly measuredMs: number;
}

/** Simulates one policy in one scenario. For a given seed, all policies see the same requests and server speeds. */
export function simulateBalancing(cell: BalancingExperiment): BalancingResults {
  return new Fleet(cell).run();
}

class Fleet {
  readonly #cell: BalancingExperiment;
  readonly #warmUpMs: number;
  readonly #timeline = new SimTimeline();
  readonly #latencies = new LatencyCollector(REQUEST_DEADLINE_MS);
  readonly #hosts: SimHost[];
  readonly #clients: readonly SimBalancer[];
  readonly #arrivals: Random;
  readonly #speeds: Random;

  constructor(cell: BalancingExperiment) {
    this.#cell = cell;
    this.#warmUpMs = cell.scenario.warmUpMs ?? DEFAULT_WARM_UP_MS;
    const { scenario, policy, seed } = cell;
    this.#arrivals = newFastRandom(seed);
    this.#speeds = newFastRandom(seed + 1_000_000);
    const choices = newFastRandom(seed + 2_000_000);
    this.#hosts = Array.from({ length: scenario.servers }, (_, i) =>
      this.#newHost(i, scenario.speedOf(i)),
    );
    this.#clients = Array.from({ length: scenario.clients }, (_, i) =>
      this.#newClient(policy, choices, scenario.zoneOfClient?.(i) ?? ""),
    );
    this.#tellClients();
  }

  run(): BalancingResults {
    const { scenario, measuredMs } = this.#cell;
    if (scenario.speedNow !== undefined)
      for (const host of this.#hosts) this.#change(host, scenario.speedNow);
    this.#arrive();
    this.#timeline.runUntilSync(this.#warmUpMs);
    const [first] = this.#hosts;
    if (first !== undefined) first.fault = scenario.fault;
    if (scenario.restarted !== undefined) this.#restart(scenario.restarted);
    if (scenario.isLost !== undefined) this.#tellClients(scenario.isLost);
    this.#timeline.runUntilSync(this.#warmUpMs + measuredMs);
    return this.#latencies.figures();
  }

  #newHost(index: number, speed: number): SimHost {
    const { scenario } = this.#cell;
    const timeline = this.#timeline;
    const cores = scenario.isOneAtATime
      ? new SerialCore(timeline, speed)
      : new SharedCores(timeline, scenario.cores, speed);
    return new SimHost(timeline, cores, scenario, index);
  }

  #newClient(policy: SimPolicy, random: Random, zone: string): SimBalancer {
    const { cores } = this.#cell.scenario;
    if (policy === "prequal") return new Prequal(this.#hosts, this.#timeline, random);
    if (policy === "oracle_least") {
      return new OracleBalancer(
        this.#hosts,
        (host) => (host.assigned + 1) / host.cores.speed,
        random,
      );
    }
    if (policy === "oracle_shortest") {
      const timeAt = (host: SimHost): number =>
        Math.max(1, (host.assigned + 1) / cores) / host.cores.speed;
      return new OracleBalancer(this.#hosts, timeAt, random);
    }
    const { subset: size } = this.#cell.scenario;
    const subset = size === undefined ? {} : { subset: { size, seed: random() * 2 ** 32 } };
    const locality = { ...NO_LOCALITY, zone };
    return new AgentBalancer(policy, random, REQUEST_DEADLINE_MS, { locality, ...subset });
  }

  #arrive(): void {
    const { scenario, utilisation } = this.#cell;
    const { servers, cores, meanSpeed, demandMs } = scenario;
    const perMs = (utilisation * servers * cores * meanSpeed) / demandMs;
    this.#timeline.after(drawExponential(this.#arrivals, 1 / perMs), () => {
      const index = Math.floor(this.#arrivals() * this.#clients.length);
      this.#request(index, drawLogNormal(this.#arrivals, demandMs));
      this.#arrive();
    });
  }

  #request(client: number, demandMs: number): void {
    const { hedgeAfterMs } = this.#cell.scenario;
    const startedAtMs = this.#timeline.nowMs;
    const cancels: (() => void)[] = [];
    const ended = (outcome: AttemptOutcome): void => {
      for (const cancel of cancels) cancel();
      if (startedAtMs >= this.#warmUpMs)
        this.#latencies.add(outcome, this.#timeline.nowMs - startedAtMs);
    };
    const attempt = (): void => {
      cancels.push(this.#attempt(client, demandMs, startedAtMs + REQUEST_DEADLINE_MS, ended));
    };
    attempt();
    if (hedgeAfterMs !== undefined) cancels.push(this.#timeline.after(hedgeAfterMs, attempt));
  }

  /**
   * Sends one attempt of a request.
   * @returns a function that cancels the attempt if it is still running
   */
  #attempt(
    index: number,
    demandMs: number,
    deadlineAtMs: number,
    ended: (outcome: AttemptOutcome) => void,
  ): () => void {
    const timeline = this.#timeline;
    const client = this.#clients[index] as SimBalancer;
    const chosen = client.begin(timeline.nowMs);
    const host = this.#hosts[chosen.host];
    if (host === undefined) throw new Error(`no host ${chosen.host}`);
    const isAway = this.#isAway(index, chosen.host);
    const oneWayMs = isAway ? ONE_WAY_MS + OTHER_ZONE_MS : ONE_WAY_MS;
    if (timeline.nowMs >= this.#warmUpMs) this.#latencies.sent(isAway);
    host.assigned += 1;
    let stop = (): void => {
      host.assigned -= 1;
    };
    let isOver = false;
    const end = (outcome: AttemptOutcome, report?: LoadReport): void => {
      isOver = true;
      chosen.end(outcome, report, timeline.nowMs);
    };
    // The server also knows the deadline, and stops working on the request when it expires.
    const cancelDeadline = timeline.after(deadlineAtMs - timeline.nowMs, () => {
      stop();
      end("failure");
      ended("failure");
    });
    timeline.after(oneWayMs, () => {
      if (isOver) return;
      stop = host.serve(demandMs, (outcome, report) => {
        stop = () => {};
        cancelDeadline();
        timeline.after(oneWayMs, () => {
          if (isOver) return;
          end(outcome, report);
          ended(outcome);
        });
      });
    });
    return () => {
      if (isOver) return;
      cancelDeadline();
      stop();
      end("cancelled");
    };
  }

  #isAway(client: number, server: number): boolean {
    const { placeOf, zoneOfClient } = this.#cell.scenario;
    return placeOf !== undefined && (placeOf(server).zone ?? "") !== (zoneOfClient?.(client) ?? "");
  }

  #change(host: SimHost, speedNow: (random: Random) => number): void {
    host.cores.speed = speedNow(this.#speeds);
    const delayMs = drawExponential(this.#speeds, MEAN_CHANGE_MS);
    this.#timeline.after(delayMs, () => this.#change(host, speedNow));
  }

  #restart(count: number): void {
    for (let i = 0; i < count; i++) {
      const host = this.#newHost(i, COLD_SPEED);
      this.#hosts[i] = host;
      this.#warm(host, this.#timeline.nowMs);
    }
    this.#tellClients(undefined, count);
  }

  /**
   * Sends the current endpoints to all clients.
   * @param restarted the number of servers that have a new process
   */
  #tellClients(isLost?: (server: number) => boolean, restarted = 0): void {
    const { placeOf } = this.#cell.scenario;
    const endpoints = this.#hosts.map((_, i) => {
      const { priority = 0, zone = "" } = placeOf?.(i) ?? {};
      return endpointNamed(String(i), {
        registrationId: `${i}-${i < restarted ? 2 : 1}`,
        state: isLost?.(i) === true ? "unhealthy" : "healthy",
        priority,
        locality: { ...NO_LOCALITY, zone },
      });
    });
    for (const client of this.#clients) client.update(endpoints);
  }

  #warm(host: SimHost, sinceMs: number): void {
    const share = Math.min(1, (this.#timeline.nowMs - sinceMs) / WARM_AFTER_MS);
    host.cores.speed = COLD_SPEED + (1 - COLD_SPEED) * share;
    if (share < 1) this.#timeline.after(WARMING_STEP_MS, () => this.#warm(host, sinceMs));
  }
}
