import type { Socket } from "node:net";
import { resetSocket } from "../../../proxy/connections/reset-socket.ts";
import type { LabelSubset } from "../../../routing/core/label-subset.ts";
import { MESH_DOMAIN } from "../../../routing/core/match.ts";
import { errorMessage } from "../../../shared/core/mesh-error.ts";
import { type ServiceKey, splitServiceKey } from "../../../shared/core/names.ts";
import type { CalledAddress } from "./container-addresses.ts";
import type { Containers } from "./containers.ts";
import { otherHostsOf, staysOnHost } from "./core/own-host.ts";
import {
  excludedProjects,
  findAddressee,
  type KnownContainer,
  PROJECT_LABEL,
} from "./core/projects.ts";
import type { ContainerDependencies } from "./managed-container.ts";

interface Dependencies extends Pick<ContainerDependencies, "clock" | "proxies"> {
  readonly containers: Containers;
  /** Resolves when the agent has read the existing containers. Calls and queries wait for it. */
  readonly containersRead: Promise<void>;
}

export interface CallTarget {
  readonly service: ServiceKey;
  /** `undefined` if the service has no port with the called number. */
  readonly port: number | undefined;
  /** Returns the only instance that may take the next request. */
  instance?(): string | undefined;
}

export function meshHostOf({ service: key, port }: CallTarget): string {
  const { namespace, service } = splitServiceKey(key);
  return `${service}.${namespace}.${MESH_DOMAIN}${port === undefined ? "" : `:${port}`}`;
}

/** Hands each connection to the proxy of the calling container's service, which gives the call its identity. */
export class ContainerCalls {
  readonly #deps: Dependencies;
  #subsets = new WeakMap<KnownContainer, Map<string, LabelSubset | undefined>>();
  /** The calls of each container that stay on this host. They still do while the called container is removed. */
  readonly #confined = new WeakMap<KnownContainer, Set<string>>();

  constructor(deps: Dependencies) {
    this.#deps = deps;
    deps.containers.observe(() => {
      this.#subsets = new WeakMap();
    });
  }

  async identify(address: string): Promise<KnownContainer | undefined> {
    const { clock, containers, containersRead } = this.#deps;
    const calledAtMs = clock.wallMs();
    await containersRead;
    return containers.callerAt(address, calledAtMs);
  }

  async serve(
    socket: Socket,
    called: CallTarget | CalledAddress,
    refused: (why: string) => void,
  ): Promise<void> {
    const refuse = (why: string): void => {
      refused(why);
      resetSocket(socket);
    };
    const source = socket.remoteAddress ?? "";
    const caller = await this.identify(source);
    if (caller?.membership === undefined)
      return refuse(`no container with valid Weir labels has the address ${source}`);
    const target = "service" in called ? called : this.#targetAt(called, caller);
    if (target === undefined)
      return refuse(
        `${caller.container.name} has called a container of another project by its address; call SERVICE.NAMESPACE.${MESH_DOMAIN} instead`,
      );
    const proxy = await this.#deps.proxies.open(caller.membership.service).catch(errorMessage);
    if (typeof proxy === "string") return refuse(proxy);
    const subsetOf = (service: ServiceKey): LabelSubset | undefined =>
      this.#subsetOf(caller, service, service === target.service ? target.port : undefined);
    proxy.serve(socket, meshHostOf(target), refused, () => ({
      instance: target.instance?.(),
      subsetOf,
      exactFor: target.service,
    }));
  }

  /** An address selects one of several replicas. The only or a stopping container stands for its service, so that deploys lose nothing. */
  #targetAt({ address, port }: CalledAddress, caller: KnownContainer): CallTarget | undefined {
    const { containers } = this.#deps;
    const found = findAddressee(caller, port, containers.history.of(address), containers.known);
    if (found?.membership === undefined) return undefined;
    const { service } = found.membership;
    const replicas = containers.membersOf(service);
    const called = replicas.find(
      ({ container }) => container.id === found.container.id && container.address === address,
    );
    const hasSibling = replicas.some((one) => one !== called && one.wantedInstance());
    return hasSibling
      ? { service, port, instance: () => called?.wantedInstance()?.instance.id }
      : { service, port };
  }

  /** The result is cached, because each subset object has its own balancer. */
  #subsetOf(
    caller: KnownContainer,
    service: ServiceKey,
    port: number | undefined,
  ): LabelSubset | undefined {
    const subsets = this.#subsets.get(caller) ?? new Map<string, LabelSubset | undefined>();
    const call = `${service}:${port}`;
    if (!subsets.has(call)) {
      const { known } = this.#deps.containers;
      const without = excludedProjects(caller, service, known).map((project) => ({
        [PROJECT_LABEL]: project,
      }));
      const confined = this.#confined.get(caller) ?? new Set<string>();
      const isConfined = staysOnHost(caller, service, port, known) ?? confined.has(call);
      if (isConfined) this.#confined.set(caller, confined.add(call));
      else confined.delete(call);
      const except = isConfined ? [otherHostsOf(caller.container)] : undefined;
      const isLimited = isConfined || without.length > 0;
      const subset = isLimited ? { labels: {}, without, except, keepsDraining: true } : undefined;
      this.#subsets.set(caller, subsets.set(call, subset));
    }
    return subsets.get(call);
  }
}
