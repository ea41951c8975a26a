/** Draws a call graph and places its instances on machines. */
import type { Random } from "../../../src/shared/core/random.ts";
import type { Method, Protocol } from "./application-protocol.ts";

/** No name is a word that a finding would use for another purpose. */
const SERVICE_NAMES = (
  "orders carts catalog billing shipping pricing coupons reviews wishlist invoices loyalty currency " +
  "inventory taxes parcels adverts refunds vendors thumbnails newsletter vouchers warehouse"
).split(" ");

export const DATABASE = "ledgerdb";

/** The service as which the load enters the mesh. It has no instances. */
export const VISITORS = "shoppers";

/** The first machine runs the control plane, and the others run applications. */
export const MACHINE_NAMES = ["alder", "birch", "cedar", "hazel"] as const;

const MAX_DEPTH = 4;

/** The share of its caller's requests that call `Pay`. */
const RARE_SHARE = 0.04;

/** A visit causes about five calls. Higher rates would not leave the CPU to several meshes side by side. */
const VISITS_PER_SECOND = { quiet: 1, busy: 4 };

export interface Dependency {
  readonly service: string;
  readonly method: Method;
  readonly share: number;
}

export interface Service {
  readonly name: string;
  readonly protocol: Protocol;
  /** The number of calls between the entry service and this one. */
  readonly depth: number;
  readonly parent: Service | undefined;
  readonly dependencies: Dependency[];
  /** The machine of each instance. */
  readonly machines: string[];
}

export interface Graph {
  /** The entry service comes first, and the database last. */
  readonly services: readonly Service[];
  /** The service at which a trial aims. Every visit calls it, and it uses the database. */
  readonly target: Service;
  readonly machines: readonly string[];
  /** A machine with no instance of the target, and with no service's only instance. */
  readonly spareMachine: string;
  readonly visitsPerSecond: number;
}

export function pick<Item>(random: Random, items: readonly Item[]): Item {
  const item = items[Math.floor(random() * items.length)];
  if (item === undefined) throw new Error("there is nothing to pick from");
  return item;
}

export function shuffled<Item>(random: Random, items: readonly Item[]): Item[] {
  return items
    .map((item) => ({ item, rank: random() }))
    .sort((a, b) => a.rank - b.rank)
    .map(({ item }) => item);
}

/** @param targetInstances the number of the target's instances, which are on different machines */
export function drawGraph(random: Random, isBusy: boolean, targetInstances: 1 | 2): Graph {
  // Small graphs are more likely, because each service costs CPU time in the agents.
  const count = 5 + Math.floor(random() ** 2 * 16);
  const services = drawTree(random, count - 1);
  const target = pick(random, services.slice(1));
  connect(random, services, target);
  const machines = shuffled(random, MACHINE_NAMES.slice(1));
  const spareMachine = pick(random, machines.slice(2));
  const usual = machines.filter((one) => one !== spareMachine);
  target.machines.push(...usual.slice(0, targetInstances));
  services[0]?.machines.push(...machines);
  const all = [...services, databaseOn([pick(random, usual)])];
  const loadOf = (machine: string): number =>
    all.filter((one) => one.machines.includes(machine)).length;
  for (const service of services.filter((one) => one.machines.length === 0)) {
    const isSingle = random() < 0.3;
    // An even spread keeps each machine within the 16 services of a join token.
    const emptiest = shuffled(random, isSingle ? usual : machines).sort(
      (a, b) => loadOf(a) - loadOf(b),
    );
    service.machines.push(...emptiest.slice(0, isSingle ? 1 : 2));
  }
  const visitsPerSecond = VISITS_PER_SECOND[isBusy ? "busy" : "quiet"];
  return { services: all, target, machines, spareMachine, visitsPerSecond };
}

function databaseOn(machines: string[]): Service {
  const depth = MAX_DEPTH + 1;
  return { name: DATABASE, protocol: "tcp", depth, parent: undefined, dependencies: [], machines };
}

function drawTree(random: Random, count: number): Service[] {
  const services: Service[] = [];
  for (const [index, name] of shuffled(random, SERVICE_NAMES).slice(0, count).entries()) {
    // The first three services give every graph a fan-out and both protocols.
    const candidates =
      index < 3 ? services.slice(0, 1) : services.filter(({ depth }) => depth < MAX_DEPTH);
    const parent = index === 0 ? undefined : pick(random, candidates);
    const protocol = index === 1 || (index > 0 && random() < 0.5) ? "grpc" : "http1";
    const depth = (parent?.depth ?? -1) + 1;
    services.push({ name, protocol, depth, parent, dependencies: [], machines: [] });
  }
  return services;
}

function ancestorsOf({ parent }: Service): Service[] {
  return parent === undefined ? [] : [parent, ...ancestorsOf(parent)];
}

function connect(random: Random, services: readonly Service[], target: Service): void {
  const call = (from: Service, to: { name: string }, method: Method, share: number): void => {
    from.dependencies.push({ service: to.name, method, share });
  };
  const path = [target, ...ancestorsOf(target)];
  const inCycle = pick(random, [target, pick(random, services.slice(1))]);
  for (const [index, service] of services.entries()) {
    const { parent } = service;
    if (parent === undefined) continue;
    call(parent, service, "Browse", path.includes(service) ? 1 : pick(random, [0.1, 0.25, 0.5]));
    if (service === target || random() < 0.3) call(parent, service, "Pay", RARE_SHARE);
    const others = services
      .slice(0, index)
      .filter((one) => one !== parent && one.depth < service.depth);
    if (others.length > 0 && random() < 0.3) call(pick(random, others), service, "Browse", 0.15);
    if (service === inCycle || random() < 0.2)
      call(service, pick(random, ancestorsOf(service)), "Lookup", 0.3);
    if (service === target || random() < 0.15) call(service, { name: DATABASE }, "Lookup", 0.3);
  }
}
