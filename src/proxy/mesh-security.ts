import type { Port } from "../shared/core/instance.ts";
import { speaksMeshTls } from "../shared/core/mesh-tls.ts";
import { type ServiceKey, serviceKey, splitServiceKey } from "../shared/core/names.ts";
import type { ServiceTraffic } from "../telemetry/core/traffic-report.ts";
import { type DirectAccessDependencies, DirectAccessMonitor } from "./direct-access.ts";
import { ForeignRequests, type ForeignRequestsDependencies } from "./foreign-requests.ts";
import { AccessGate, type AccessGateDependencies } from "./request/access-gate.ts";
import type { ServiceTable } from "./upstream/service-table.ts";

interface Dependencies
  extends AccessGateDependencies,
    ForeignRequestsDependencies,
    Omit<DirectAccessDependencies, "refusesCallers"> {}

/** Applies trust and access rules in a process that has a mesh identity. */
export class MeshSecurity {
  readonly foreign: ForeignRequests;
  readonly directAccess: DirectAccessMonitor;
  readonly #table: ServiceTable;
  readonly #deps: Dependencies;
  readonly #gates = new Map<ServiceKey, AccessGate>();
  #unsubscribe: (() => void) | undefined;

  constructor(table: ServiceTable, deps: Dependencies) {
    this.#table = table;
    this.#deps = deps;
    this.foreign = new ForeignRequests(table, deps);
    this.directAccess = new DirectAccessMonitor({
      ...deps,
      refusesCallers: ({ instance: { namespace, service } }) =>
        this.gateOf(serviceKey(namespace, service)).refusesCallers,
    });
  }

  start(): void {
    const apply = (): void => {
      this.#table.modeChanged();
      for (const gate of this.#gates.values()) gate.review();
    };
    this.#unsubscribe = this.#deps.identity.onChange(apply);
    apply();
  }

  stop(): void {
    this.#unsubscribe?.();
  }

  /** Returns the access gate for a service's local instances, and subscribes to the service to receive its rules. */
  gateOf(service: ServiceKey): AccessGate {
    const known = this.#gates.get(service);
    if (known !== undefined) return known;
    const gate = new AccessGate(service, this.#deps);
    this.#gates.set(service, gate);
    gate.onRefusalChange(() => void this.directAccess.review());
    const name = splitServiceKey(service);
    const entry = this.#table.subscribe(name.namespace, name.service);
    if (entry === undefined) return gate;
    this.#table.follow(entry, () => gate.update(entry));
    gate.update(entry);
    return gate;
  }

  /** Returns an instance's inbound ports as saved by the previous run. Call this after `gateOf`. */
  formerPorts(service: ServiceKey, id: string): readonly Port[] {
    const entry = this.#table.entry(service);
    const saved = entry?.origin === "saved" ? entry.upstream.loadOf(id)?.endpoint : undefined;
    return saved !== undefined && speaksMeshTls(saved) ? saved.ports : [];
  }

  /** Rechecks access; call it every second, as certificates expire. @returns new reports of callers */
  secondPassed(): ServiceTraffic[] {
    this.directAccess.secondPassed();
    const callers = [...this.#gates.values()].flatMap((gate) => {
      gate.review();
      return gate.take();
    });
    for (const { externalAccess, stats } of this.#table.inUse())
      if (externalAccess !== undefined) callers.push(...externalAccess.take(stats.inFlight > 0));
    return callers;
  }
}
