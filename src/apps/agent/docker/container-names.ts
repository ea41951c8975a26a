import { MESH_DOMAIN, meshServiceOf } from "../../../routing/core/match.ts";
import { applicationPorts } from "../../../routing/core/port-choice.ts";
import { type ServiceKey, serviceKey, splitServiceKey } from "../../../shared/core/names.ts";
import { waitForEvent } from "../../../shared/timing/wait-for-event.ts";
import type { Containers } from "./containers.ts";
import { type Container, listeningAddressOf, mayMeanOutsideName } from "./core/container.ts";
import { findProjectName, type KnownContainer } from "./core/projects.ts";
import type { ContainerDependencies } from "./managed-container.ts";
import type { ServiceAddresses } from "./service-addresses.ts";

/** How long a starting agent may need to register the containers that were already running. */
const CATCH_UP_MS = 30_000;

/** The time in which a container that listens immediately after its start gets registered, or a port after it was found. */
const REGISTRATION_MS = 2_000;

/** The time after its start in which a container that one port has made healthy may still open another. */
const LATER_PORTS_MS = 60_000;

/** The addresses of a name, which are none if it does not exist; `unknown` if the agent cannot tell. */
export type NameAnswer = readonly string[] | "unknown";

interface Dependencies extends Pick<ContainerDependencies, "clock" | "plane"> {
  readonly containers: Containers;
  /** Whether callers may reach a service's containers without the mesh. */
  admitsDirectCalls(service: ServiceKey): boolean;
}

/** Decides what a mesh name means to a container. The names of its own Compose project come first. */
export class ContainerNames {
  readonly #deps: Dependencies;
  readonly #addresses: () => ServiceAddresses;
  readonly #startedAtMs: number;

  constructor(deps: Dependencies, addresses: () => ServiceAddresses) {
    this.#deps = deps;
    this.#addresses = addresses;
    this.#startedAtMs = deps.clock.wallMs();
  }

  /** @throws MeshError if the service cannot get an address */
  async resolve(name: string, caller: KnownContainer | undefined): Promise<NameAnswer> {
    if (caller?.membership === undefined) return [];
    const { container, membership } = caller;
    const typed = name.slice(0, -MESH_DOMAIN.length - 1);
    const called = meshServiceOf(name, splitServiceKey(membership.service).namespace);
    const named = called && serviceKey(called.namespace, called.service);
    await this.#findNewPorts(container, typed, named);
    const own = typed.includes(".")
      ? undefined
      : findProjectName(container, typed, this.#deps.containers.known);
    if (own !== undefined && own.service === undefined) return own.addresses;
    const service = own?.service ?? named;
    if (service === undefined) return [];
    const address = await this.#addresses().resolve(service);
    if (own?.running.some(({ id }) => id === container.id) && this.#mayBeStarting(service, caller))
      return [listeningAddressOf(container)];
    await this.#waitForRegistration(service, own?.running ?? []);
    if (own?.addresses.length && this.#needsDirectCalls(service, own.running)) return own.addresses;
    if (address !== undefined) return [address];
    const isAbsent = this.#addresses().isCurrent(service) || mayMeanOutsideName(container, name);
    return isAbsent ? [] : "unknown";
  }

  /** A caller may know that a port has just opened, so it must not have to wait for the next periodic read. */
  async #findNewPorts(caller: Container, typed: string, service?: ServiceKey): Promise<void> {
    const { all, known } = this.#deps.containers;
    const running = findProjectName(caller, typed, known)?.running ?? [];
    const called = all.filter(
      ({ container, membership }) =>
        membership?.findsPorts && (membership.service === service || running.includes(container)),
    );
    await Promise.all(called.map(({ ports }) => ports.review()));
  }

  /** A starting server may look up its own name in order to listen there. */
  #mayBeStarting(service: ServiceKey, caller: KnownContainer): boolean {
    const mayOpenLaterPort =
      (caller.membership?.findsPorts ||
        (caller.membership?.local?.instance.ports.length ?? 0) > 1) &&
      this.#deps.clock.wallMs() < caller.container.startedAtMs + LATER_PORTS_MS;
    return mayOpenLaterPort || !this.#isListed(service, [caller]);
  }

  /** Whether callers may go around the mesh, and must: the agent has just started, or has no control plane. */
  #needsDirectCalls(service: ServiceKey, running: readonly Container[]): boolean {
    const { clock, plane, admitsDirectCalls } = this.#deps;
    if (!admitsDirectCalls(service)) return false;
    const isCatchingUp =
      clock.wallMs() < this.#startedAtMs + CATCH_UP_MS &&
      running.some(({ startedAtMs }) => startedAtMs < this.#startedAtMs);
    return (isCatchingUp || !plane.connection.isConnected) && !this.#isListed(service);
  }

  /** A dependent starts right after its dependency, and may try only once to connect to a server that already listens. */
  async #waitForRegistration(service: ServiceKey, running: readonly Container[]): Promise<void> {
    const { clock, plane, containers } = this.#deps;
    const members = containers.membersOf(service).filter(({ isServing }) => isServing);
    const leftMs = (times: readonly number[]): number => {
      const ageMs = clock.wallMs() - Math.max(...times);
      return ageMs < 0 ? 0 : REGISTRATION_MS - ageMs;
    };
    const waitFor = async (waitMs: number, isDone: () => boolean): Promise<void> => {
      if (waitMs <= 0 || isDone()) return;
      await waitForEvent(clock, waitMs, (done) =>
        plane.table.observe(() => {
          if (isDone()) done();
        }),
      );
    };
    await waitFor(leftMs(running.map(({ startedAtMs }) => startedAtMs)), () =>
      this.#isListed(service),
    );
    await waitFor(leftMs(members.map(({ ports }) => ports.foundAtMs)), () =>
      this.#hasAllPorts(service, members),
    );
  }

  /** Whether callers can reach each port that one of the members has. */
  #hasAllPorts(service: ServiceKey, members: readonly KnownContainer[]): boolean {
    const endpoints = this.#deps.plane.table.entry(service)?.set.endpoints() ?? [];
    const usable = endpoints.filter(({ state }) => state !== "unhealthy").flatMap(applicationPorts);
    return members
      .flatMap(({ membership }) => membership?.local?.instance.ports ?? [])
      .every(({ port }) => usable.includes(port));
  }

  #isListed(
    service: ServiceKey,
    members: readonly KnownContainer[] = this.#deps.containers.membersOf(service),
  ): boolean {
    const { plane } = this.#deps;
    const entry = plane.table.entry(service);
    if (entry?.origin !== "live") return false;
    const ids = members.map(({ membership }) => membership?.local?.instance.id);
    return entry.set.endpoints().some(({ id, state }) => state !== "unhealthy" && ids.includes(id));
  }
}
