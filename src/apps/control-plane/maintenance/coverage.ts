import type { MaintenanceTarget } from "../../../api/maintenance-service.ts";
import type { Endpoint } from "../../../shared/core/endpoint.ts";
import { renewsAtAnyReplica } from "../../../shared/core/eureka-native.ts";
import type { ServiceKey } from "../../../shared/core/names.ts";
import { decodeConsulNative } from "../compat/consul/registration.ts";
import { splitEurekaMetadata } from "../compat/eureka/kept-fields.ts";
import { compileHostPatterns, type HostTest } from "../rights/addresses.ts";
import { type MaintenanceSpec, normalisedHost } from "./maintenance-kind.ts";

export type CoveredInstance = Pick<Endpoint, "id" | "address" | "metadata" | "native">;

export interface MaintenanceRecord {
  /** The namespace and name of the resource. */
  readonly name: ServiceKey;
  readonly spec: MaintenanceSpec;
}

/** Finds the maintenance records of an instance, at a cost that does not grow with the number of machines. */
export class Coverage {
  readonly #byInstance: Map<string, MaintenanceRecord[]>;
  readonly #byHost = new Map<string, MaintenanceRecord[]>();
  readonly #networks: { readonly contains: HostTest; readonly record: MaintenanceRecord }[] = [];

  constructor(records: readonly MaintenanceRecord[]) {
    const ofInstances = records.filter(({ spec }) => spec.machine === undefined);
    this.#byInstance = Map.groupBy(ofInstances, ({ spec }) => `${spec.service}/${spec.instance}`);
    for (const record of records) {
      const { machine, addresses = [] } = record.spec;
      for (const host of new Set(machine === undefined ? [] : [machine, ...addresses])) {
        if (host.includes("/"))
          this.#networks.push({ contains: compileHostPatterns([host]), record });
        this.#byHost.set(host, [...(this.#byHost.get(host) ?? []), record]);
      }
    }
  }

  /** Returns the records that name a target. */
  naming(target: MaintenanceTarget): readonly MaintenanceRecord[] {
    if (typeof target === "string") return this.#byHost.get(target) ?? [];
    return this.#byInstance.get(`${target.service}/${target.instanceId}`) ?? [];
  }

  covering(service: ServiceKey, instance: CoveredInstance): MaintenanceRecord[] {
    const own =
      this.#byInstance.size === 0 ? [] : this.naming({ service, instanceId: instance.id });
    const ofMachines = (this.#byHost.size === 0 ? [] : hostsOf(instance)).flatMap((host) => [
      ...this.naming(host),
      ...this.#networks.flatMap(({ contains, record }) => (contains(host, "") ? record : [])),
    ]);
    return [
      ...own,
      ...new Set(ofMachines.filter(({ spec }) => spec.services?.includes(service) ?? true)),
    ];
  }
}

/** A Consul service also belongs to the machine that registered it, and a Eureka instance has both a name and an IP address. */
function hostsOf(instance: CoveredInstance): string[] {
  const consul = decodeConsulNative(instance.native);
  const other = renewsAtAnyReplica(instance)
    ? splitEurekaMetadata(instance).kept.ipAddr
    : (consul?.node?.address ?? consul?.machine);
  return (other ? [instance.address.value, other] : [instance.address.value]).map(normalisedHost);
}
