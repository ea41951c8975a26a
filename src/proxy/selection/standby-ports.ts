import { counterpartPort, portLayoutOf } from "../../routing/core/counterpart-port.ts";
import { choosePort, missesContainer, portNameFor } from "../../routing/core/port-choice.ts";
import type { AttemptTarget } from "../../shared/core/attempt-target.ts";
import type { Endpoint } from "../../shared/core/endpoint.ts";
import type { Port } from "../../shared/core/instance.ts";
import type { BalancedService, EndpointGroup, PortRequest } from "./endpoint-group.ts";

/** How long one call makes its port a condition for a failover. */
const CALL_COUNTS_FOR_MS = 3_600_000;

const NO_LABELS = new Map<string, string>();

interface PortCall {
  readonly portName: string;
  request: PortRequest;
  atMs: number;
}

type Group = EndpointGroup<BalancedService>;

/** Translates the port that a request means at a service's own instances into the port of a standby. */
export class StandbyPorts {
  /** The ports of the service's own instances. They outlast the instances, and are empty if none was ever known. */
  layout: readonly Port[] = [];
  /** The requests of this process's upstreams, by their listeners. */
  readonly configured = new Map<object, PortRequest>();
  readonly #local: BalancedService;
  /** The latest call to each port, for each kind of traffic. */
  #calls: PortCall[] = [];
  #model: Endpoint | undefined;

  constructor(local: BalancedService) {
    this.#local = local;
  }

  /** Call after the service's own endpoints have changed. */
  update(): void {
    let model = this.#local.candidates[0]?.endpoint;
    // While a deployment adds a port, only the new instances show what its number means.
    for (const { endpoint } of this.#local.loads)
      if (endpoint.ports.length > (model?.ports.length ?? 0)) model = endpoint;
    if (model !== undefined && model !== this.#model) this.layout = portLayoutOf(model);
    this.#model = model;
  }

  noteCall(request: PortRequest, atMs: number): void {
    const portName = this.meantBy(request)?.name;
    if (portName === undefined) return;
    for (const call of this.#calls) {
      if (call.portName !== portName || call.request.traffic !== request.traffic) continue;
      call.request = request;
      call.atMs = atMs;
      return;
    }
    this.#calls.push({ portName, request, atMs });
  }

  /** Returns the different ways in which this process has recently called the service, or is configured to call it. */
  expected(nowMs: number): PortRequest[] {
    this.#calls = this.#calls.filter(({ atMs }) => nowMs - atMs <= CALL_COUNTS_FOR_MS);
    return [...this.configured.values(), ...this.#calls.map(({ request }) => request)];
  }

  /** @returns `undefined` if the service's own instances are not known to have the port */
  meantBy({ traffic, port, destination = {} }: PortRequest): Port | undefined {
    const own = { ports: this.layout, metadata: NO_LABELS };
    const name = port ?? portNameFor(own, traffic, destination, this.#local.settings.port);
    return choosePort(this.layout, traffic, name);
  }

  /** @returns `undefined` if the endpoint has no port for the request, or the group may not carry that port's traffic */
  portAt(group: Group, endpoint: Endpoint, request: PortRequest): Port | undefined {
    const { traffic, destination = {} } = request;
    const { layout } = this;
    if (this.#model && missesContainer(this.#local.key, this.#model, destination)) return undefined;
    const named = request.port ?? destination.targetPort ?? group.service.settings.port;
    const meant = named === undefined ? this.meantBy(request) : undefined;
    const port = meant
      ? counterpartPort(meant, layout, portLayoutOf(endpoint), meant === this.meantBy({ traffic }))
      : choosePort(
          endpoint.ports,
          traffic,
          named ?? portNameFor(endpoint, traffic, destination, undefined),
        );
    return group.carries(port?.protocol === "tcp" ? "tcp" : traffic) ? port : undefined;
  }

  targetAt(group: Group, endpoint: Endpoint, request: PortRequest): AttemptTarget | undefined {
    const port = this.portAt(group, endpoint, request);
    return port && group.service.targetOf(endpoint, request.traffic, port.name);
  }

  /** @returns `undefined` if one of the endpoints has the port, or if there is no endpoint */
  whyMissing(
    group: Group,
    endpoints: readonly Endpoint[],
    request: PortRequest,
  ): string | undefined {
    const [first] = endpoints;
    if (first === undefined || endpoints.some((one) => this.portAt(group, one, request)))
      return undefined;
    const meant = this.meantBy(request);
    if (meant?.protocol === "tcp" && !group.carries("tcp")) return undefined;
    const describe = ({ name, port }: Port): string => `${name} (${port})`;
    const wanted = meant ? `the port ${describe(meant)}` : "the requested port";
    return `${group.service.key} has no port that matches ${wanted}, only ${portLayoutOf(first).map(describe).join(", ")}; give both ports the same name`;
  }
}
