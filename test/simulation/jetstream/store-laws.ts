import type { Revision } from "../../../src/apps/control-plane/resources/core/revision.ts";
import type { ResourceStore } from "../../../src/apps/control-plane/resources/resource-store.ts";
import type { ServiceKey } from "../../../src/shared/core/names.ts";
import { type ResourceKey, resourceKey } from "../../../src/shared/core/resource.ts";
import { SIM_SERVICE_KEYS } from "../services.ts";
import type { SimulatedMesh } from "../world.ts";
import { jetStreamOf } from "./sim-jetstream.ts";

const OF_WORLD = new WeakMap<SimulatedMesh, StoreInvariants>();

export function storeInvariantsOf(world: SimulatedMesh): StoreInvariants {
  return OF_WORLD.getOrInsertComputed(world, () => new StoreInvariants(world));
}

/** The resource kinds that simulated features deliver to agents. */
const FOR_AGENTS = ["Route", "Rollout", "Limits"];

/** Records the true order of all resource changes, and checks the store's invariants against it. */
export class StoreInvariants {
  /** Set by the first repair. After a repair, a replica may adopt resources from a diverged history. */
  hasRepair = false;
  readonly #world: SimulatedMesh;
  /**
   * Each change's position in the store's history. The key includes the change id, as a restored stream reuses
   * revisions.
   */
  readonly #orders = new Map<string, number>();
  /** Each change's first position in the store's history. A repair may store a change again under the same revision. */
  readonly #firstOrders = new Map<string, number>();
  /** The specs that must be in effect at the end of the run, unless a later change was stored. */
  readonly #promised = new Map<ResourceKey, { order: number; spec: string | undefined }>();
  #count = 0;

  constructor(world: SimulatedMesh) {
    this.#world = world;
    const jetStream = jetStreamOf(world);
    const seen = new Map<string, number>();
    jetStream.onStored.add(({ key, revision, value = "" }) => {
      const changeId = /"changeId":"(.*?)"/.exec(value.slice(-200))?.[1];
      const change = `${key} ${changeId}`;
      if (changeId && !this.hasRepair && seen.get(change) === jetStream.replacedCount)
        world.violate(`a change of ${key} is stored twice`);
      seen.set(change, jetStream.replacedCount);
      const stored = `${changeId} ${revision}`;
      this.#orders.set(stored, ++this.#count);
      this.#firstOrders.getOrInsert(stored, this.#count);
    });
  }

  /** The number of changes stored so far. */
  get count(): number {
    return this.#count;
  }

  /** Expects the revision to stay in effect. @param order only changes after this position may replace it */
  expectInEffect(revision: Revision, order = this.#orderOf(revision)): void {
    const { key, spec } = revision;
    if (order >= (this.#promised.get(key)?.order ?? 0)) this.#promised.set(key, { order, spec });
  }

  /** Drops all expectations, because an operator has replaced the store's content. */
  clearExpectations(): void {
    this.#promised.clear();
  }

  /** Checks that a running replica never rolls a resource back, except after an operator's repair. */
  follow(name: string, store: ResourceStore): void {
    const held = new Map(store.history.latest().map((one) => [one.key, one]));
    store.watch((key) => {
      const [former, now] = [held.get(key), store.history.newest(key)];
      if (now !== undefined) held.set(key, now);
      if (former === undefined || now?.spec === former.spec) return;
      const isRepaired = this.hasRepair && now?.etag.split("-")[0] !== former.etag.split("-")[0];
      const formerOrder = this.#firstOrders.get(`${former.changeId} ${former.revision}`) ?? 0;
      if (!isRepaired && this.#orderOf(now) < formerOrder)
        this.#world.violate(
          `${name} rolls back ${key} from ${former.revision} to ${now?.revision}`,
        );
    });
  }

  whyNotConverged(): string | undefined {
    const stores = this.#world.replicas.flatMap(({ name, plane }) =>
      plane === undefined ? [] : { name, store: plane.resources.store },
    );
    const [first] = stores;
    if (first === undefined) return "no replica runs";
    const digest = first.store.history.digest();
    for (const { name, store } of stores) {
      if (store.state.problem !== "") return `${name} says: ${store.state.problem}`;
      if (store.history.digest() !== digest)
        return `${name} has other resources than ${first.name}`;
    }
    for (const [key, { order, spec }] of this.#promised) {
      const now = first.store.history.newest(key);
      if (now?.spec !== spec && this.#orderOf(now) <= order) return `a change of ${key} is lost`;
    }
    return this.#whyAgentDiffers(first.store);
  }

  /** An agent gets resources only with a service, and a replica that has restarted may not know a service without instances. */
  #servicesFor(agent: string): ServiceKey[] {
    const own = this.#world.replicas.filter(({ watchers }) =>
      [...watchers.keys()].some(({ agentId }) => agentId === agent),
    );
    return SIM_SERVICE_KEYS.filter((key) =>
      own.every(({ plane }) => plane?.discovery.find(key)?.exists),
    );
  }

  #whyAgentDiffers({ history }: ResourceStore): string | undefined {
    for (const { name, plane } of this.#world.agents) {
      for (const service of this.#servicesFor(name)) {
        const held = plane?.table.entry(service)?.resources ?? [];
        const kind = FOR_AGENTS.find(
          (one) =>
            held.find(({ kind }) => kind === one)?.spec !==
            history.get(resourceKey(one, service))?.spec,
        );
        if (kind !== undefined)
          return `${name} has another ${kind} of ${service} than the replicas`;
      }
    }
    return undefined;
  }

  #orderOf(revision: Revision | undefined): number {
    return (revision && this.#orders.get(`${revision.changeId} ${revision.revision}`)) ?? 0;
  }
}
