import type { LocalInstance } from "../client/local-instance.ts";
import { LOOPBACK } from "../client/own-address.ts";
import { splitHostPort } from "../shared/core/host-port.ts";
import type { Port } from "../shared/core/instance.ts";
import { serviceKey } from "../shared/core/names.ts";
import type { ServiceTraffic } from "../telemetry/core/traffic-report.ts";
import type { ForeignAdmission } from "./foreign-requests.ts";
import type { InboundInstance } from "./inbound-address.ts";
import type { InboundListenerSpec } from "./inbound-listener-spec.ts";
import type { MeshSecurity } from "./mesh-security.ts";
import type { AccessGate } from "./request/access-gate.ts";
import { type InboundPathOptions, InboundRequestHandler } from "./request/inbound-path.ts";
import { takeServedTraffic } from "./telemetry/traffic-reporter.ts";

export interface InboundPort extends InboundListenerSpec {
  readonly handler: InboundRequestHandler;
}

/** The inbound listeners of one local instance: one per application port, or none without `inbound`. */
export class InboundPorts {
  listeners: readonly InboundPort[] = [];
  readonly #gate: AccessGate | undefined;
  readonly #foreign: ForeignAdmission | undefined;
  #local: InboundInstance;
  readonly #options: InboundPathOptions;
  readonly #security: MeshSecurity | undefined;
  readonly #formerPorts: readonly Port[] = [];

  /**
   * @param security `undefined` without an identity
   * @param formerPorts the inbound ports of the instance's previous process, if this run has served it
   */
  constructor(
    local: InboundInstance,
    options: InboundPathOptions,
    security: MeshSecurity | undefined,
    formerPorts?: readonly Port[],
  ) {
    const { inbound, instance } = local;
    const service = serviceKey(instance.namespace, instance.service);
    this.#local = local;
    this.#options = options;
    this.#security = security;
    if (inbound === undefined) return;
    // The gate comes first, because it subscribes to the service whose exports the foreign admission reads.
    this.#gate = security?.gateOf(service);
    this.#foreign = security?.foreign.open(service, instance.id);
    this.#formerPorts = formerPorts ?? security?.formerPorts(service, instance.id) ?? [];
    this.listeners = this.listenersFor(local);
  }

  /** Returns the current listeners, followed by one for each further port of `local`. */
  listenersFor(local: InboundInstance): InboundPort[] {
    const { inbound: listen, instance } = local;
    if (listen === undefined) return [];
    const service = serviceKey(instance.namespace, instance.service);
    const create = (port: Port, i: number): InboundPort => ({
      ...placeOf(
        listen,
        local.inboundPorts?.[i],
        this.#formerPorts.find(({ name }) => name === port.name)?.port,
      ),
      service,
      isTcp: port.protocol === "tcp",
      isStrict: () => this.#gate?.isStrict === true,
      countForeign: this.#foreign?.countConnection,
      handler: new InboundRequestHandler(
        { ...local, instance: { ...instance, ports: [port] } },
        this.#options,
        this.#gate,
        this.#foreign,
      ),
    });
    return instance.ports.map((port, i) => this.listeners[i] ?? create(port, i));
  }

  /** Call when the listeners that `listenersFor` has returned are open. */
  extend(local: InboundInstance, listeners: readonly InboundPort[]): void {
    const { programHost = LOOPBACK } = this.#local;
    [this.#local, this.listeners] = [{ ...local, programHost }, listeners];
    if (listeners.length > 0) this.#security?.directAccess.watch(this.#local);
  }

  /** Returns the instance with its listeners' ports. @param addresses the bound addresses, in the order of `listeners` */
  instanceToRegister(addresses: readonly string[]): LocalInstance {
    const { instance, publishedPort } = this.#local;
    const ports = instance.ports.map((port, i) => {
      const bound = addresses[i];
      return bound === undefined
        ? port
        : { ...port, port: publishedPort ?? splitHostPort(bound).port };
    });
    return { ...this.#local, instance: { ...instance, ports } };
  }

  setProgramHost({ programHost = LOOPBACK }: LocalInstance): void {
    if (this.listeners.length === 0) return;
    this.#local = { ...this.#local, programHost };
    this.#security?.directAccess.watch(this.#local);
    for (const { handler } of this.listeners) handler.setProgramHost(programHost);
  }

  /** Call when the listeners have closed, or could not be opened. */
  release(): void {
    this.#foreign?.close();
  }

  /** Returns the traffic that the instance served since the last call. */
  takeServed(): ServiceTraffic[] {
    return this.listeners.flatMap(({ handler }) =>
      takeServedTraffic(handler.program, handler.counter),
    );
  }
}

/** Reuses an OS-assigned port after a restart, because callers cannot learn a new port while the control plane is down. */
function placeOf(listen: string, fixedPort: number | undefined, formerPort: number | undefined) {
  const port = fixedPort ?? formerPort;
  if (port === undefined || !listen.endsWith(":0")) return { listen };
  return { listen: `${listen.slice(0, -1)}${port}`, mayMove: fixedPort === undefined };
}
