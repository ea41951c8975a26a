import { setTimeout as delay } from "node:timers/promises";
import { describeFlow, type Flow, type Situation } from "../history.ts";
import { LIMITS_MS, PATIENCE_MS } from "../observer.ts";
import { IMPORTS, PROTOCOLS, type RegionName } from "../topology.ts";
import type { World } from "../world.ts";

export type OutageKind =
  "applications-killed" | "agents-killed" | "packets-dropped" | "agents-frozen";

/** A proxy may write a request to a connection whose close it has not processed yet. */
export const CLOSE_RACE_MS = 100;

/** The default connect timeout. A new connection and a request over the slow link take a third of it. */
const WAITING_MS = 1_000;

/** Makes all instances of a region unusable, and checks the failover and the return. @param situation replaces the outage's own */
export async function instanceOutage(
  world: World,
  name: RegionName,
  kind: OutageKind,
  forMs: number,
  situation?: Situation,
): Promise<void> {
  const { observer, load } = world;
  const isSilent = kind === "packets-dropped" || kind === "agents-frozen";
  const checked = situation ?? `failover/${isSilent ? "silent" : kind}`;
  const isLocal = ({ from, to }: Flow): boolean => from === name && to === undefined;
  // A crash under load needs a time limit to tell sent requests from unsent ones.
  if (!observer.isTimed) await load.stop();
  observer.fault("failover", `${kind} in ${name} for ${forMs} ms`);
  const endFailover = observer.tolerate("failover", isLocal);
  const endNamed = observer.tolerate("failure", ({ to }) => to === name);
  const endOpen = observer.tolerate("failure", isLocal);
  const endPooled = observer.tolerate(
    "failure",
    (flow) => isSilent && isLocal(flow) && PROTOCOLS[flow.service] !== "tcp",
  );
  const restore = await inject(world, name, kind);
  const quickFromMs = observer.nowMs() + LIMITS_MS.failover;
  endOpen(CLOSE_RACE_MS);
  endPooled(LIMITS_MS.failover);
  if (!observer.isTimed) await delay(500).then(() => load.paused.clear());
  const failedOver = load.pending(
    isLocal,
    ({ service, answer }) =>
      answer?.region === IMPORTS[name].find((one) => service !== "billing" || one !== "edge"),
  );
  await Promise.all([
    delay(forMs),
    observer.expectWithin(
      checked,
      LIMITS_MS.failover + WAITING_MS,
      "failover to the preferred region",
      failedOver,
    ),
  ]);
  const quickUntilMs = observer.nowMs();
  await restore();
  if (observer.isTimed) endFailover(LIMITS_MS.return);
  await observer.expectWithin(
    "local-first/return",
    LIMITS_MS.return,
    "return to the local instances",
    load.pending(isLocal),
  );
  if (!observer.isTimed) endFailover(LIMITS_MS.return);
  await observer.expectWithin(checked, PATIENCE_MS, "all imports are listed", () =>
    world.wrongImports(),
  );
  await observer.expectWithin(
    checked,
    PATIENCE_MS,
    "all flows work",
    load.pending(() => true),
  );
  endNamed();
  await load.flush();
  if (!observer.isTimed) return;
  for (const request of observer.history.requests.filter(isLocal)) {
    const { startMs, endMs, holdMs } = request;
    if (startMs < quickFromMs || startMs > quickUntilMs) continue;
    observer.expect(
      checked,
      endMs - startMs - holdMs < WAITING_MS,
      `${describeFlow(request)} still waited from ${startMs} to ${endMs} ms`,
    );
  }
}

/** @returns a function that ends the outage */
async function inject(world: World, name: RegionName, kind: OutageKind): Promise<() => unknown> {
  const hosts = world.hostsOf(name);
  switch (kind) {
    case "applications-killed":
      for (const host of hosts) host.killApplications();
      return () => Promise.all(hosts.map((host) => host.startApplications()));
    case "agents-killed":
      await Promise.all(hosts.map(({ agent }) => agent.end("SIGKILL")));
      world.agentsKilledAtMs.set(name, world.observer.nowMs());
      return () => Promise.all(hosts.map(({ agent }) => agent.start()));
    case "packets-dropped":
      return world.environment.network.silenceInstances(name);
    case "agents-frozen":
      for (const { agent } of hosts) agent.signal("SIGSTOP");
      return () => hosts.map(({ agent }) => agent.signal("SIGCONT"));
  }
}
