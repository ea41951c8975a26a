import { type Arrival, isBlocked } from "./arrivals.ts";
import { ModelConnection } from "./model-connection.ts";
import { ModelRequest } from "./model-request.ts";
import type { RequestRecord } from "./request-record.ts";
import { isTcp, type Scenario } from "./scenario.ts";
import { ChoiceWorld } from "./world.ts";

/** The default health check needs three failures or two passes, 2 s apart. */
export const HEALTH_CHECK = { fallMs: 6_000, riseMs: 4_000 };

export interface ChoiceRun extends Pick<ChoiceWorld, "forbidden" | "log"> {
  /** One record for each arrival, in the same order. */
  readonly records: readonly RequestRecord[];
}

/** @param isBaseline whether health checks alone decide */
export async function runScenario(
  scenario: Scenario,
  arrivals: readonly Arrival[],
  isBaseline: boolean,
): Promise<ChoiceRun> {
  const world = new ChoiceWorld(scenario, isBaseline);
  const pool = new Map<number, ModelConnection>();
  const records: RequestRecord[] = [];
  const latest = new Map<number, RequestRecord>();
  const never = (): boolean => false;
  scheduleCondition(world);
  for (const arrival of arrivals) {
    await world.timeline.runUntil(arrival.atMs, never);
    world.reseed(records.length);
    const former = latest.get(arrival.customer);
    if (former && !former.result && isBlocked(scenario, arrival, former.arrival.atMs)) {
      const trip = { beganAtMs: arrival.atMs, places: [] };
      records.push({ arrival, trip, result: "blocked", endedAtMs: arrival.atMs });
      continue;
    }
    const record = isTcp(scenario) ? sendOverTcp(world, pool, arrival) : send(world, arrival);
    records.push(record);
    if (!arrival.isSide) latest.set(arrival.customer, record);
  }
  await world.timeline.runUntil(scenario.endMs + scenario.patienceMs + 1, never);
  return { records, forbidden: world.forbidden, log: world.log };
}

function scheduleCondition(world: ChoiceWorld): void {
  const { condition, fromMs, untilMs, isNoticed } = world.scenario;
  const affected = world.instances.filter(({ place }) => place.isAffected);
  if (condition === "refuses")
    for (const instance of affected) world.timeline.after(fromMs, () => instance.closeAll());
  if (!isNoticed) return;
  const report = (isHealthy: boolean): void => {
    for (const instance of affected) instance.isHealthy = isHealthy;
    world.publishEndpoints();
  };
  world.timeline.after(fromMs + HEALTH_CHECK.fallMs, () => report(false));
  world.timeline.after(untilMs + HEALTH_CHECK.riseMs, () => report(true));
}

function send(world: ChoiceWorld, arrival: Arrival): RequestRecord {
  const request = new ModelRequest(world, arrival);
  world.plane.path.handle(request);
  return request.record;
}

function sendOverTcp(
  world: ChoiceWorld,
  pool: Map<number, ModelConnection>,
  arrival: Arrival,
): RequestRecord {
  // Reports and long polls would block a shared connection, so odd requests open their own.
  const isPooled = (world.scenario.traffic === "tcp-pool" || arrival.isSide) && !arrival.isOdd;
  const open = isPooled ? pool.get(arrival.customer) : undefined;
  if (open?.isUsable) return open.send(arrival);
  const connection = new ModelConnection(world, arrival, isPooled);
  if (isPooled) pool.set(arrival.customer, connection);
  const record = connection.send(arrival);
  world.plane.path.handle(connection);
  return record;
}
