import { setTimeout as delay } from "node:timers/promises";
import type { Flow, Situation } from "../history.ts";
import type { Host } from "../host.ts";
import { LIMITS_MS, PATIENCE_MS } from "../observer.ts";
import { importersOf, type RegionName, type ServiceName, SHARED_SERVICES } from "../topology.ts";
import type { World } from "../world.ts";

/** Outlasts the notice period, so that only the open request can still hold the drain. */
const HOLD_MS = LIMITS_MS.drainNotice + 1_500;

/** The time for which an application keeps running after SAFE, to detect late requests. */
const LINGER_MS = 1_000;

/**
 * Drains an instance, and checks that its application is idle from SAFE on.
 * @param afterSafe runs while the application must receive nothing
 * @returns the duration of the drain
 */
export async function drainSafely(
  { observer }: World,
  situation: Situation,
  host: Host,
  service: ServiceName,
  afterSafe: () => Promise<unknown> = () => delay(LINGER_MS),
): Promise<number> {
  const { arrivals, inFlight } = host.application(service);
  const [instance, startMs] = [`${service} at ${host.name}`, observer.nowMs()];
  const pending = await host.drain(service, PATIENCE_MS);
  const [tookMs, count] = [observer.nowMs() - startMs, arrivals.length];
  observer.expect(
    situation,
    pending === undefined,
    `the drain of ${instance} did not end: ${pending}`,
  );
  if (pending !== undefined) return tookMs;
  observer.expect(
    situation,
    inFlight.size === 0,
    `${instance} was SAFE with the open requests ${[...inFlight.keys()]}`,
  );
  await afterSafe();
  observer.expect(
    situation,
    arrivals.length === count,
    `${instance} received the requests ${arrivals.slice(count)} after SAFE`,
  );
  return tookMs;
}

/** Drains the shared services of a host while they serve slow foreign requests, and sends more requests after SAFE. */
async function drainUnderForeignLoad(
  world: World,
  situation: Situation,
  host: Host,
): Promise<void> {
  const { load, observer } = world;
  const drains = SHARED_SERVICES.map(async (service) => {
    const flows = load.flows.filter(
      (flow) => flow.service === service && flow.to === host.region.name,
    );
    const { inFlight } = host.application(service);
    const untilMs = observer.nowMs() + PATIENCE_MS;
    const isHeld = (): boolean => [...inFlight.values()].includes(HOLD_MS);
    while (!isHeld() && observer.nowMs() < untilMs) {
      for (const flow of flows) void load.send(flow, HOLD_MS);
      await delay(300);
    }
    observer.expect(situation, isHeld(), `no foreign request reached ${service} at ${host.name}`);
    const burst = () =>
      Promise.all([
        delay(LINGER_MS),
        ...[...flows, ...flows, ...flows].map((flow) => load.send(flow)),
      ]);
    await drainSafely(world, situation, host, service, burst);
  });
  await Promise.all(drains);
}

export async function retire(world: World, host: Host): Promise<void> {
  world.retired.add(host);
  await host.agent.end("SIGTERM");
  host.killApplications();
}

/** Replaces the hosts of a region. The first is drained by the operator, and the second only by its agent's shutdown. */
export async function rollingDeploy(world: World, name: RegionName): Promise<void> {
  const [first, second] = world.hostsOf(name);
  await world.regions[name].settled();
  world.observer.fault("safe", `rolling deploy in ${name}`);
  await Promise.all([world.addHost(name), drainUnderForeignLoad(world, "safe/deploy", first)]);
  await retire(world, first);
  await world.addHost(name);
  await retire(world, second);
  await world.observer.expectWithin(
    "safe/deploy",
    LIMITS_MS.agreement,
    "the new hosts are listed",
    () => world.wrongImports(),
  );
}

/** Cuts only the control planes apart, so that foreign callers keep choosing an instance that is SAFE. */
export async function unannouncedDrain(world: World, name: "us" | "eu"): Promise<void> {
  const { observer, environment } = world;
  const [host] = world.hostsOf(name);
  await host.region.settled();
  observer.fault("safe", `partition of the control plane of ${name}, and drain of ${host.name}`);
  const heal = environment.network.cutReplicas(name, importersOf(name));
  await drainUnderForeignLoad(world, "safe/unannounced-drain", host);
  const changed = await world.wrongImports();
  observer.expect("outage/imports-kept", changed.length === 0, `during the partition, ${changed}`);
  heal();
  world.retired.add(host);
  await observer.expectWithin("outage/lists-agree", LIMITS_MS.agreement, "the lists agree", () =>
    world.wrongImports(),
  );
  world.retired.delete(host);
  await Promise.all(SHARED_SERVICES.map((service) => host.undrain(service)));
  await observer.expectWithin(
    "outage/lists-agree",
    LIMITS_MS.agreement,
    "the host is listed again",
    () => world.wrongImports(),
  );
}

/** Drains the last instances of two regions almost at once, and then lets only the first region continue. */
export async function drainLastInstances(
  world: World,
  [first, second]: readonly [RegionName, RegionName],
  gapMs: number,
): Promise<void> {
  const { observer, load } = world;
  const [[leaving, spare], [staying, otherSpare]] = [world.hostsOf(first), world.hostsOf(second)];
  const isBilling = ({ service }: Flow): boolean => service === "billing";
  await Promise.all([leaving.region.settled(), staying.region.settled()]);
  observer.fault(
    "safe",
    `drain of the last instances in ${first} and, ${gapMs} ms later, in ${second}`,
  );
  await Promise.all(
    [spare, otherSpare].map((host) => drainSafely(world, "safe/last-instances", host, "billing")),
  );
  const endFailover = observer.tolerate("failover", isBilling);
  const pending = await Promise.all([
    leaving.drain("billing", HOLD_MS),
    delay(gapMs).then(() => staying.drain("billing", HOLD_MS)),
  ]);
  observer.expect(
    "safe/last-instances",
    pending.some(Boolean),
    "both regions reported SAFE for their last instances",
  );
  await staying.undrain("billing");
  await drainSafely(world, "safe/last-instances", leaving, "billing");
  await Promise.all([leaving, spare, otherSpare].map((host) => host.undrain("billing")));
  await observer.expectWithin(
    "local-first/return",
    LIMITS_MS.return,
    "return to the local instances",
    load.pending(isBilling),
  );
  endFailover();
}
