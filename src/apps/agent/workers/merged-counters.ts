import { EventLoopPacer } from "../../../shared/timing/in-slices.ts";
import { sumOutsideHosts } from "../../../telemetry/core/outside-host-counts.ts";
import { addToKnownCounters } from "../../../telemetry/core/tap/counter-sums.ts";
import type {
  ServiceCounters,
  TrafficCounters,
} from "../../../telemetry/core/tap/traffic-counters.ts";
import { costOfRows } from "../admin/traffic-page.ts";

/** A worker's counters. Each service is JSON, because a message of many objects would be encoded and decoded in one piece. */
export interface PackedCounters extends Pick<TrafficCounters, "outsideHosts"> {
  readonly services: ReadonlyMap<string, string>;
}

export async function packCounters({
  services,
  outsideHosts,
}: TrafficCounters): Promise<PackedCounters> {
  const pack = (one: ServiceCounters) => [one.service, JSON.stringify(one)] as const;
  return {
    services: new Map(await new EventLoopPacer().map(services, pack, costOfRows)),
    outsideHosts,
  };
}

/** Adds the workers' counters to the primary's counters. The primary knows all of their services and endpoints. */
export async function mergeCounters(
  primary: TrafficCounters,
  workers: readonly PackedCounters[],
): Promise<TrafficCounters> {
  const addWorkers = (own: ServiceCounters): ServiceCounters[] => {
    const packed = workers.flatMap(({ services }) => services.get(own.service) ?? []);
    return addToKnownCounters(
      [own],
      packed.map((json) => JSON.parse(json) as ServiceCounters),
    );
  };
  const cost = (own: ServiceCounters): number => (1 + workers.length) * costOfRows(own);
  const services = (await new EventLoopPacer().map(primary.services, addWorkers, cost)).flat();
  const outsideHosts =
    primary.outsideHosts &&
    sumOutsideHosts([primary, ...workers].flatMap((one) => one.outsideHosts ?? []));
  return { ...primary, services, outsideHosts };
}
