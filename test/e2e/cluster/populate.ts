import { WatcherCheck } from "../../support/client/watcher-check.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { RegistrationTruth } from "../../support/registry/mesh-truth.ts";
import type { Replica } from "../harness/cluster.ts";
import type { MeshSize } from "../harness/population.ts";
import { LOADED_SERVICE } from "../harness/scale.ts";
import type { Stage } from "../harness/stage.ts";
import { WatcherPool } from "./crowd.ts";
import { InstanceFleet } from "./fleet.ts";
import type { SimulatedMachine } from "./network.ts";

/** The number of watchers that watch every service. The others watch a subset. */
const WIDE_WATCHERS = 4;

/** One side of a partition. Its clients, watchers and agents connect only to its replicas. */
export interface PartitionSide {
  readonly replicas: readonly Replica[];
  /** The machine that runs the side's watchers and agents. Default: the test machine. */
  readonly machine?: SimulatedMachine;
}

export interface MeshUnderTest {
  readonly truth: RegistrationTruth;
  readonly check: WatcherCheck;
  readonly fleet: InstanceFleet;
  readonly crowd: WatcherPool;
  /** The services subject to churn: all except the service that receives requests. */
  readonly churned: readonly string[];
}

/**
 * Registers all instances and starts all watchers. Resolves when every watcher is up to date.
 * @param host the host on which instances listen
 */
export async function populateMesh(
  stage: Stage,
  population: MeshSize,
  sides: readonly PartitionSide[],
  host = "127.0.0.1",
): Promise<MeshUnderTest> {
  const { services: count, instances, clients, leaseMs } = population;
  const truth = new RegistrationTruth(() => performance.now());
  const check = new WatcherCheck(truth);
  const services = [
    LOADED_SERVICE,
    ...Array.from({ length: count - 1 }, (_, i) => `service-${i + 1}`),
  ];
  const sideOf = (i: number) => sides[i % sides.length]?.replicas ?? [];
  const addresses = (i: number) => sideOf(i).map(({ address }) => address);
  const fleet = new InstanceFleet(stage, truth, {
    host,
    leaseMs,
    clients: Array.from({ length: clients }, (_, i) => addresses(i)),
  });
  const all = services.flatMap((service) =>
    Array.from({ length: instances }, (_, i) => {
      const id = `${service}-${i + 1}`;
      return { service, id, registrationId: `${id}.0` };
    }),
  );
  for (let client = 0; client < clients; client++) {
    fleet.register(
      client,
      all.filter((_, i) => i % clients === client),
    );
  }
  await waitUntil("all instances are registered", () =>
    services.every((service) => truth.liveOf(service).length === instances),
  );
  stage.note(`${all.length} instances of ${count} services are registered`);
  const crowd = new WatcherPool(stage, check);
  const watchers = watchersOf(population, services, addresses);
  sides.forEach(({ machine }, side) => {
    const own = watchers.filter((_, i) => i % sides.length === side);
    crowd.add(own, machine?.within);
  });
  await waitUntil("all watchers see everything", () => {
    return check.mismatches(0).length === 0;
  });
  stage.note(`${population.watchers} watchers see them, at ${JSON.stringify(crowd.spread())}`);
  return { truth, check, fleet, crowd, churned: services.slice(1) };
}

/** Assigns services to watchers so that every service has about the same number of watchers. */
function watchersOf(
  { watchers, servicesAWatcher }: MeshSize,
  services: readonly string[],
  addresses: (i: number) => readonly string[],
) {
  return Array.from({ length: watchers }, (_, i) => {
    const first = (i * servicesAWatcher) % services.length;
    const part = [...services, ...services].slice(first, first + servicesAWatcher);
    return {
      id: `watcher-${i + 1}`,
      replicas: addresses(i),
      services: i < WIDE_WATCHERS ? services : [...new Set(part)],
    };
  });
}
