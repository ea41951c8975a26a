import { type ServiceKey, splitServiceKey } from "../core/model/names.ts";
import type { ServiceTraffic } from "../core/telemetry/traffic-report.ts";
import { AccessGate, type AccessGateWorld } from "./request/access-gate.ts";
import type { ServiceTable } from "./upstream/service-table.ts";

/** Applies trust and access rules in a program that has an identity. */
export class MeshSecurity {
  readonly #table: ServiceTable;
  readonly #world: AccessGateWorld;
  readonly #gates = new Map<ServiceKey, AccessGate>();
  #unsubscribe: (() => void) | undefined;

  constructor(table: ServiceTable, world: AccessGateWorld) {
    this.#table = table;
    this.#world = world;
  }

  start(): void {
    const apply = (): void => {
      this.#table.modeChanged();
      for (const gate of this.#gates.values()) gate.review();
    };
    this.#unsubscribe = this.#world.identity.onChange(apply);
    apply();
  }

  stop(): void {
    this.#unsubscribe?.();
  }

  /** The gate for local instances of a service. The service is watched from now on, for its rules. */
  gateOf(service: ServiceKey): AccessGate {
    const known = this.#gates.get(service);
    if (known !== undefined) return known;
    const gate = new AccessGate(service, this.#world);
    this.#gates.set(service, gate);
    const name = splitServiceKey(service);
    const entry = this.#table.subscribe(name.namespace, name.service);
    if (entry === undefined) return gate;
    this.#table.follow(entry, () => gate.update(entry));
    gate.update(entry);
    return gate;
  }

  /** Call it each second, because certificates expire. @returns the callers since the last call */
  secondPassed(): ServiceTraffic[] {
    return [...this.#gates.values()].flatMap((gate) => {
      gate.review();
      return gate.take();
    });
  }
}
