import {
  hasUsableDestination,
  portForNewConnection,
  whyNoDestination,
} from "../../../proxy/upstream/destination.ts";
import type { ServiceTable } from "../../../proxy/upstream/service-table.ts";
import type { CallDestination } from "../../../routing/core/port-choice.ts";
import { portOf } from "../../../shared/core/host-port.ts";
import type { Port } from "../../../shared/core/instance.ts";
import { errorMessage } from "../../../shared/core/mesh-error.ts";
import type { ServiceKey } from "../../../shared/core/names.ts";
import type { ClosedPort } from "../../../shared/core/status-report.ts";
import type { Log } from "../../../shared/log/log.ts";
import type { Clock } from "../../../shared/timing/clock.ts";
import type { ServicePort } from "./service-port.ts";

/** How often the agent tries to reopen a port that another process has taken. */
const RETRY_MS = 1_000;

interface PortState {
  /** Whether the service uses TCP. The value is kept after the last instance deregisters. */
  isTcp: boolean;
  isAccepting: boolean;
  isRefusalLogged: boolean;
  /** The name of the instance port to which this local port forwards. */
  reached?: string | undefined;
  /** Why the port could not be reopened. */
  problem?: string | undefined;
  cancelRetry?: () => void;
}

/**
 * Closes the local ports of a TCP service while the service has no usable instance. Start scripts and database clients
 * take an accepted connection as proof that the server is up.
 */
export class ServicePortManager {
  readonly #table: ServiceTable;
  readonly #clock: Clock;
  readonly #log: Log;
  readonly #keepsOpen: boolean;
  readonly #ports = new Map<ServicePort, PortState>();

  /** @param keepsOpen the setting `keepTcpPortsOpen` */
  constructor(table: ServiceTable, clock: Clock, log: Log, keepsOpen: boolean) {
    this.#keepsOpen = keepsOpen;
    this.#table = table;
    this.#clock = clock;
    this.#log = log;
  }

  /** Opens and closes the port as its service's availability changes. @returns a function that ends the updates */
  follow(port: ServicePort): () => void {
    const state: PortState = { isTcp: port.isTcp, isAccepting: true, isRefusalLogged: false };
    this.#ports.set(port, state);
    const unobserve = this.#table.observe(() => this.#update(port, state));
    this.#update(port, state);
    return () => {
      unobserve();
      state.cancelRetry?.();
      this.#table.entry(port.service)?.upstream.standby?.ports.configured.delete(port);
      this.#ports.delete(port);
    };
  }

  /** Returns the error of each port that should accept connections but could not be reopened. */
  whyNotReady(): string[] {
    return [...this.#ports.values()].flatMap(({ problem }) => problem ?? []);
  }

  /** Returns, for each TCP service, whether one of its local ports refuses connections. */
  closedUpstreams(): Map<ServiceKey, boolean> {
    const closed = new Map<ServiceKey, boolean>();
    for (const [{ service }, { isTcp, isAccepting, problem }] of this.#ports)
      if (isTcp) closed.set(service, closed.get(service) || !isAccepting || problem !== undefined);
    return closed;
  }

  closedPorts(): ClosedPort[] {
    return [...this.#ports].flatMap(([port, { isAccepting, problem }]) => {
      const reason = isAccepting ? problem : this.#whyClosed(port);
      if (reason === undefined) return [];
      const loads = [...(this.#table.entry(port.service)?.upstream.loads ?? [])];
      const isServiceUp = isAccepting || loads.some(({ endpoint }) => endpoint.state === "healthy");
      return { service: port.service, address: port.address, reason, isServiceUp };
    });
  }

  #whyClosed({ service, destination }: ServicePort): string {
    const entry = this.#table.entry(service);
    if (entry === undefined || entry.origin === "waiting")
      return `no instance of ${service} is known yet`;
    const { upstream } = entry;
    return whyNoDestination(upstream, destination, upstream.candidates[0]) ?? upstream.whyEmpty();
  }

  #update(port: ServicePort, state: PortState): void {
    const entry = this.#table.entry(port.service);
    const upstream = entry?.origin === "waiting" ? undefined : entry?.upstream;
    if (upstream === undefined && port.waitsForEndpoints) return;
    const reached = upstream && portForNewConnection(upstream, port.destination);
    if (reached !== undefined) this.#notePort(port, state, reached);
    upstream?.standby?.ports.configured.set(port, {
      traffic: state.isTcp ? "tcp" : "http",
      destination: port.destination,
    });
    // A port that was configured as 0 stays open, because the OS could give a closed port to another process.
    const isAccepting =
      this.#keepsOpen || !state.isTcp || portOf(port.address) === 0 || this.#hasInstance(port);
    if (isAccepting !== state.isAccepting) {
      state.isAccepting = isAccepting;
      void this.#apply(port, state);
    }
    if (upstream !== undefined) this.#logChange(port, state);
  }

  #notePort(port: ServicePort, state: PortState, { name, protocol }: Port): void {
    state.isTcp = port.isTcp || protocol === "tcp";
    if (name === state.reached) return;
    this.#warnIfShared(port, name);
    state.reached = name;
    if (port.isTcp && protocol !== "tcp" && port.destination.calledPort !== undefined)
      this.#log.warn(
        { service: port.service },
        `the upstream ${port.address} is declared with /tcp, but its service is registered as ${protocol}. Register a database or broker with --protocol tcp`,
      );
  }

  #logChange(port: ServicePort, state: PortState): void {
    const { isAccepting } = state;
    if (state.isRefusalLogged === !isAccepting) return;
    state.isRefusalLogged = !isAccepting;
    const fields = { listen: port.address, service: port.service };
    if (isAccepting) this.#log.info(fields, "the port accepts connections again");
    else {
      this.#log.warn(
        { ...fields, why: this.#whyClosed(port) },
        "the port refuses connections until its service has a usable instance",
      );
    }
  }

  /** Whether the service, or any service to which its routes lead, has a usable instance or is restarting. */
  #hasInstance({ service, destination }: ServicePort): boolean {
    const keys = new Set([service]);
    for (const key of keys) {
      const upstream = this.#table.entry(key)?.upstream;
      if (upstream === undefined) continue;
      if (hasUsableDestination(upstream, destination)) return true;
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

  /** Warns if two upstreams with different ports reach the same instance port, which is almost always a mistake. */
  #warnIfShared({ address, service, destination }: ServicePort, name: string): void {
    const isImplicit = ({ calledPort, targetPort }: CallDestination): boolean =>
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
