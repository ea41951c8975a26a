import { portOf } from "../../../core/model/host-port.ts";
import { errorMessage } from "../../../core/model/mesh-error.ts";
import type { ServiceKey } from "../../../core/model/names.ts";
import type { Destination } from "../../../core/routing/port-choice.ts";
import {
  portReached,
  usableInstance,
  whyNoDestination,
} from "../../../data-plane/upstream/destination.ts";
import type { ServiceTable } from "../../../data-plane/upstream/service-table.ts";
import type { Clock } from "../../../ports/clock.ts";
import type { Log } from "../../../ports/log.ts";
import type { ServicePort } from "./ports/service-port.ts";

/** How often the agent tries to reopen a port that another process has taken. */
const RETRY_MS = 1_000;

interface PortState {
  /** Outlasts the instances, because a database that has deregistered is still a database. */
  isTcp: boolean;
  isAccepting: boolean;
  isRefusalLogged: boolean;
  /** The name of the instances' port that it leads to. */
  reached?: string | undefined;
  /** Why the port could not be reopened. */
  problem?: string | undefined;
  cancelRetry?: () => void;
}

/**
 * Makes the local ports of TCP services refuse connections while the service has no usable instance, as the server's own port would.
 * Start scripts and database clients take an accepted connection as proof that the server is up.
 */
export class ServicePorts {
  readonly #table: ServiceTable;
  readonly #clock: Clock;
  readonly #log: Log;
  readonly #ports = new Map<ServicePort, PortState>();

  constructor(table: ServiceTable, clock: Clock, log: Log) {
    this.#table = table;
    this.#clock = clock;
    this.#log = log;
  }

  /** @returns a function that stops following the service */
  follow(port: ServicePort): () => void {
    const state: PortState = { isTcp: port.isTcp, isAccepting: true, isRefusalLogged: false };
    this.#ports.set(port, state);
    const unobserve = this.#table.observe(() => this.#update(port, state));
    this.#update(port, state);
    return () => {
      unobserve();
      state.cancelRetry?.();
      this.#ports.delete(port);
    };
  }

  /** The ports that should accept connections, and cannot. */
  whyNotReady(): string[] {
    return [...this.#ports.values()].flatMap(({ problem }) => problem ?? []);
  }

  /** Whether any port of each TCP service refuses connections. The agent cannot count those, because it never sees them. */
  closedUpstreams(): Map<ServiceKey, boolean> {
    const closed = new Map<ServiceKey, boolean>();
    for (const [{ service }, { isTcp, isAccepting, problem }] of this.#ports)
      if (isTcp) closed.set(service, closed.get(service) || !isAccepting || problem !== undefined);
    return closed;
  }

  #update(port: ServicePort, state: PortState): void {
    const entry = this.#table.entry(port.service);
    const upstream = entry?.origin === "waiting" ? undefined : entry?.upstream;
    if (upstream === undefined && port.waitsForEndpoints) return;
    const reached = upstream && portReached(upstream, port.destination);
    if (reached !== undefined) {
      state.isTcp = port.isTcp || reached.protocol === "tcp";
      if (reached.name !== state.reached) this.#warnIfShared(port, reached.name);
      state.reached = reached.name;
    }
    // The system may give a port number that it chose to another socket as soon as the port is closed.
    const isAccepting = !state.isTcp || portOf(port.address) === 0 || this.#hasInstance(port);
    if (isAccepting !== state.isAccepting) {
      state.isAccepting = isAccepting;
      void this.#apply(port, state);
    }
    if (upstream === undefined || state.isRefusalLogged === !isAccepting) return;
    state.isRefusalLogged = !isAccepting;
    const fields = { listen: port.address, service: port.service };
    if (isAccepting) this.#log.info(fields, "the port accepts connections again");
    else {
      const why = whyNoDestination(upstream, port.destination) ?? upstream.whyEmpty();
      this.#log.warn(
        { ...fields, why },
        "the port refuses connections until its service has a usable instance",
      );
    }
  }

  /** Includes the services to which routes lead. */
  #hasInstance({ service, destination: { instance } }: ServicePort): boolean {
    const keys = new Set([service]);
    for (const key of keys) {
      const upstream = this.#table.entry(key)?.upstream;
      if (upstream === undefined) continue;
      if (
        instance === undefined ? upstream.candidates.length > 0 : usableInstance(upstream, instance)
      )
        return true;
      for (const other of upstream.rules?.others ?? []) keys.add(other);
    }
    return false;
  }

  async #apply(port: ServicePort, state: PortState): Promise<void> {
    const problem = await port.setAccepting(state.isAccepting).then(() => undefined, errorMessage);
    if (problem !== undefined && problem !== state.problem) this.#log.error({}, problem);
    state.problem = problem;
    state.cancelRetry?.();
    if (problem !== undefined && this.#ports.has(port))
      state.cancelRetry = this.#clock.after(RETRY_MS, () => void this.#apply(port, state));
  }

  /** An application that calls two port numbers of a service almost always means two different ports. */
  #warnIfShared({ address, service, destination }: ServicePort, name: string): void {
    const isImplicit = ({ calledPort, targetPort }: Destination): boolean =>
      calledPort !== undefined && targetPort === undefined;
    for (const [other, { reached }] of this.#ports) {
      const { calledPort, instance } = other.destination;
      const isSameTarget =
        other.service === service && reached === name && instance === destination.instance;
      if (
        isSameTarget &&
        calledPort !== destination.calledPort &&
        [destination, other.destination].every(isImplicit)
      )
        this.#log.warn(
          { service },
          `the upstreams ${other.address} and ${address} both lead to the port "${name}". Register every port of the service, or select one: --upstream ${service}:PORT_NAME=${address}`,
        );
    }
  }
}
