import type { RequestTap } from "../../../proxy/telemetry/request-tap.ts";
import type { ServiceEntry } from "../../../proxy/upstream/service-table.ts";
import { errorMessage, MeshError } from "../../../shared/core/mesh-error.ts";
import { serviceKey } from "../../../shared/core/names.ts";
import type { Clock } from "../../../shared/timing/clock.ts";
import { EventLoopPacer } from "../../../shared/timing/in-slices.ts";
import { pause } from "../../../shared/timing/pause.ts";
import { deltaOfService } from "../../../telemetry/core/tap/counter-sums.ts";
import { truncateTappedTraffic } from "../../../telemetry/core/tap/merge-batches.ts";
import {
  type AgentTapRequest,
  type AgentTapResponse,
  NOTHING_TAPPED,
  TAP_COUNT_INTERVAL_MS,
  TAP_IDLE_TIMEOUT_MS,
  type TappedTraffic,
  type TapQuery,
} from "../../../telemetry/core/tap/tap.ts";
import type { TrafficCounters } from "../../../telemetry/core/tap/traffic-counters.ts";
import { costOfRows, trafficPage } from "./traffic-page.ts";

/** The maximum number of open taps in this agent, from all replicas together. Each replica has its own limit too. */
const MAX_TAPS = 20;

export interface WorkerTapSource {
  /** Makes the workers send the service's request records to the primary process for a few seconds. */
  openTap(service: string): void;
  /** Adds the workers' counters to those of the primary process. */
  counters(own: () => Promise<TrafficCounters>): Promise<TrafficCounters>;
}

export interface TapResponderOptions {
  readonly clock: Clock;
  readonly tap: RequestTap;
  readonly services: () => Iterable<ServiceEntry>;
  readonly workers?: WorkerTapSource | undefined;
}

interface OpenTap {
  lookedAtMs: number;
  /** The sequence number that the last poll returned. */
  sequence?: number;
}

/** Answers the control plane's tap queries. The agent stores each tap's position, so a tap survives a replica switch. */
export class TapResponder {
  readonly #options: TapResponderOptions;
  readonly #open = new Map<string, OpenTap>();

  constructor(options: TapResponderOptions) {
    this.#options = options;
  }

  /** Never rejects: an error is returned in the answer's `problem` field. */
  async answer({ number, query, limit }: AgentTapRequest): Promise<AgentTapResponse> {
    try {
      const open = this.#renew(query);
      const tapped = query.counts ? await this.#count(query) : this.#poll(query, open);
      return { ...truncateTappedTraffic(tapped, limit), number, problem: "" };
    } catch (error) {
      return { ...NOTHING_TAPPED, number, problem: errorMessage(error) };
    }
  }

  #renew({ tapId, namespace, service, onlyFailed }: TapQuery): OpenTap {
    const nowMs = this.#options.clock.nowMs();
    for (const [key, { lookedAtMs }] of this.#open)
      if (nowMs - lookedAtMs > TAP_IDLE_TIMEOUT_MS) this.#open.delete(key);
    const key = `${tapId} ${namespace}/${service} ${onlyFailed}`;
    if (!this.#open.has(key) && this.#open.size >= MAX_TAPS)
      throw new MeshError(
        "LIMIT_REACHED",
        `it has ${MAX_TAPS} taps already: end another one first`,
      );
    const open = this.#open.get(key) ?? { lookedAtMs: nowMs };
    open.lookedAtMs = nowMs;
    this.#open.set(key, open);
    return open;
  }

  #poll({ namespace, service: name, onlyFailed }: TapQuery, open: OpenTap): TappedTraffic {
    const { tap, workers } = this.#options;
    const service = serviceKey(namespace, name);
    const { sequence, requests, leftOut } = tap.poll({ service, onlyFailed }, open.sequence);
    open.sequence = sequence;
    workers?.openTap(service);
    return { requests, services: [], leftOut };
  }

  async #count({ namespace, service }: TapQuery): Promise<TappedTraffic> {
    const { clock, services, workers } = this.#options;
    const isWanted = ({ key }: ServiceEntry): boolean =>
      service === ""
        ? namespace === "" || key.startsWith(`${namespace}/`)
        : key === serviceKey(namespace, service);
    const own = () => trafficPage([...services()].filter(isWanted), clock);
    const read = () => workers?.counters(own) ?? own();
    const before = await read();
    await pause(clock, TAP_COUNT_INTERVAL_MS);
    const after = await read();
    const deltas = await new EventLoopPacer().map(
      after.services,
      deltaOfService(before, after),
      costOfRows,
    );
    return { ...NOTHING_TAPPED, services: deltas };
  }
}
