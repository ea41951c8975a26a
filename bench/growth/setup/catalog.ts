/** The services, instances and machines of a mesh, drawn from a seed. */
import { type Instance, Protocol } from "../../../src/gen/weir/v1/types.ts";
import type { Random } from "../../../src/shared/core/random.ts";
import { fleetInstance } from "../../gossip/fleet.ts";

/** All names have a fixed length, so that they can be found in binary answers too. Eureka writes them in capitals. */
export const NAMES = {
  service: /svc-[0-9a-z]{7}/gi,
  instance: /pod-[0-9a-z]{8}/g,
  address: /127\.1\d\d\.1\d\d\.1\d\d/g,
};

const PER_SERVICE = 5;

/** Rows about one service take turns among this many, so that the caches of both sizes are equally warm. */
const SAMPLE_SIZE = 20;

export interface Service {
  readonly name: string;
  /** Every fifth instance has the version `v2`, and the others have `v1`. */
  readonly instances: Instance[];
}

export class Catalog {
  /** The ordinary services, which have five instances each. */
  readonly services: readonly Service[];
  /** One more service, with an instance on every machine. */
  readonly large: Service;
  /** Some ordinary services from all over the mesh. */
  readonly sample: readonly Service[];
  readonly #random: Random;
  readonly #port: number;

  /** @param machines as many addresses as there are ordinary services */
  constructor(random: Random, machines: readonly string[], port: number) {
    this.#random = random;
    this.#port = port;
    const serviceOn = (addresses: readonly string[]): Service => {
      const name = this.#newName("svc", 7);
      const instances = addresses.map((ip, i) => this.newInstance(name, ip, versionAt(i)));
      return { name, instances };
    };
    this.services = machines.map(() => serviceOn(this.#some(machines, PER_SERVICE)));
    this.large = serviceOn(machines);
    this.sample = this.#some(this.services, SAMPLE_SIZE);
  }

  get all(): Service[] {
    return [...this.services, this.large];
  }

  pick<T>(items: readonly T[]): T {
    return items[Math.floor(this.#random() * items.length)] as T;
  }

  newInstance(service: string, ip: string, version: string): Instance {
    const id = this.#newName("pod", 8);
    return {
      ...fleetInstance(0, service),
      id,
      registrationId: `run-${id.slice(4)}`,
      address: { target: { $case: "ip", value: ip } },
      ports: [{ name: "", port: this.#port, protocol: Protocol.PROTOCOL_HTTP1 }],
      metadata: new Map([
        ["version", version],
        ["team", this.pick(["payments", "search", "shipping", "accounts"])],
        ["metrics", "/metrics"],
      ]),
    };
  }

  #newName(prefix: string, length: number): string {
    const characters = Array.from({ length }, () => Math.floor(this.#random() * 36).toString(36));
    return `${prefix}-${characters.join("")}`;
  }

  #some<T>(items: readonly T[], count: number): T[] {
    const chosen = new Set<T>();
    while (chosen.size < count) chosen.add(this.pick(items));
    return [...chosen];
  }
}

function versionAt(index: number): string {
  return index % PER_SERVICE === PER_SERVICE - 1 ? "v2" : "v1";
}

export function machineAddresses(count: number): string[] {
  return Array.from(
    { length: count },
    (_, n) => `127.100.${100 + Math.floor(n / 100)}.${100 + (n % 100)}`,
  );
}

export function addressOf({ address }: Instance): string {
  return String(address?.target?.value);
}

/** @param version default: all versions */
export function addressesOf({ instances }: Service, version?: string): string[] {
  return instances
    .filter(({ metadata }) => version === undefined || metadata.get("version") === version)
    .map(addressOf);
}

export function idsOf({ instances }: Service): string[] {
  return instances.map(({ id }) => id);
}

export function namesOf(services: readonly Service[]): string[] {
  return services.map(({ name }) => name);
}
