import type { ControlPlane } from "../../../src/apps/control-plane/start.ts";
import type { DataPlane } from "../../../src/proxy/data-plane.ts";
import type { Endpoint } from "../../../src/shared/core/endpoint.ts";
import type { ServiceKey } from "../../../src/shared/core/names.ts";
import { SIM_SERVICE_KEYS } from "../services.ts";
import type { SimAgent } from "../sim-agent.ts";
import type { SimulatedMesh } from "../world.ts";
import type { SimFeature } from "./feature.ts";
import { reportedFailures, reportsReady } from "./sim-status.ts";

/** Compares what `/ready` and `weir check` say with where the agents would send a request. */
export const STATUS_FEATURE: SimFeature<never> = {
  name: "status",
  isIn: (seed) => seed % 3 === 1,
  steps: {},
  open(world) {
    let seconds = 0;
    world.eachSecond(() => {
      for (const agent of world.agents) checkReadiness(world, agent);
      if (++seconds % 3 === 0)
        for (const { name, plane } of world.replicas)
          if (plane !== undefined) checkFindings(world, name, plane);
    });
    return { actions: {} };
  },
};

function canCall(plane: DataPlane, key: ServiceKey): boolean {
  return (plane.table.entry(key)?.upstream.candidates.length ?? 0) > 0;
}

function isSame(a: Endpoint, b: Endpoint): boolean {
  return a.registrationId === b.registrationId && a.state === b.state;
}

function checkReadiness(world: SimulatedMesh, { name, plane, check }: SimAgent): void {
  if (plane === undefined) return;
  const isReady = reportsReady(plane);
  if (!isReady && SIM_SERVICE_KEYS.every((key) => canCall(plane, key)))
    world.violate(`${name} is not ready, although it can call every service`);
  // An agent is not to blame for a service that a replica, now or in the agent's previous run, has described as empty.
  const isInformed = (key: ServiceKey): boolean =>
    check?.hasReceived(key) === true || plane.table.entry(key)?.origin === "saved";
  if (isReady && !SIM_SERVICE_KEYS.some((key) => canCall(plane, key) || isInformed(key)))
    world.violate(`${name} is ready, although it knows no service`);
}

function checkFindings(world: SimulatedMesh, name: string, plane: ControlPlane): void {
  const { subjects, isComplete } = reportedFailures(plane);
  for (const key of SIM_SERVICE_KEYS) {
    const view = plane.discovery.find(key);
    const isSaidToFail = subjects.some(
      (one) => one === "services" || one === key || `default/${one}` === key,
    );
    const isSaidToWork = !isSaidToFail && isComplete && plane.registry.records.services.has(key);
    for (const agent of world.agents) {
      const entry = agent.plane?.table.entry(key);
      const position = entry?.set.resumeToken();
      // Only an agent that has this replica's latest list can agree with it.
      if (
        !agent.plane ||
        position?.epoch !== plane.discovery.epoch ||
        position.version !== view?.version
      )
        continue;
      // A replica cannot know that an agent has seen a drain, a removal or a successor of its instances elsewhere.
      const hasSeenMore = view
        ?.endpoints()
        .some((one) => !entry?.set.endpoints().some((own) => isSame(own, one)));
      // An agent that is ahead of this replica keeps the instances that it has from a peer. So does one that has yet to hear
      // that the replica has settled, which does not change the list's version.
      const mayKeep = world.replicas.length > 1 || agent.check?.hasSettledList(key) !== true;
      const keepsMore = mayKeep && entry?.set.endpoints().some((own) => !view?.lists(own));
      if (hasSeenMore || keepsMore) continue;
      const works = entry?.upstream.candidates.some(({ endpoint }) =>
        world.ledger.find(endpoint.registrationId)?.isRunning(),
      );
      if (isSaidToFail && works)
        world.violate(
          `${name} says that all requests to ${key} fail, but those of ${agent.name} succeed`,
        );
      if (isSaidToWork && !canCall(agent.plane, key) && !agent.isOld)
        world.violate(`${name} finds no fault in ${key}, but ${agent.name} cannot call it`);
    }
  }
}
