import { type Exclusion, findExclusions, isRankedAfterMesh } from "./exclusions.ts";
import { meshNameOf, namespaceOfProject } from "./names.ts";
import { choosePorts, type PortChoice } from "./ports.ts";
import {
  type Attachment,
  type HostFacts,
  type Project,
  type Service,
  sharedNetworks,
} from "./project.ts";
import { traefikNetworkOf } from "./traefik.ts";

export interface PlanOptions {
  readonly namespace: string | undefined;
  readonly agentAddress: string;
  readonly isMeshOnly: boolean;
  /** The services that join although a second address could break them. */
  readonly included: readonly string[];
}

/** A service that joins the mesh. */
export interface Member extends PortChoice {
  readonly service: Service;
  /** `NAMESPACE/NAME` */
  readonly label: string;
  readonly keptNetworks: readonly Attachment[];
  /** Whether Docker would by default prefer the mesh network for the default route, or for a peer's name. */
  readonly prefersMesh: boolean;
  /** The name of the network on which a Traefik may call the service. */
  readonly traefikNetwork: string | undefined;
  /** Whether the agent also registers the other ports on which the container listens. */
  readonly findsPorts: boolean;
  readonly drainsBeforeStop: boolean;
}

export interface Plan extends PlanOptions {
  readonly namespace: string;
  readonly project: Project;
  readonly host: HostFacts;
  readonly members: readonly Member[];
  readonly exclusions: ReadonlyMap<Service, Exclusion>;
}

export function planOverride(project: Project, host: HostFacts, options: PlanOptions): Plan {
  const namespace = options.namespace ?? namespaceOfProject(project);
  const choices = new Map(
    project.services.map((service) => [
      service,
      choosePorts(service, host.images.get(service.image), project),
    ]),
  );
  const traefikNetwork = (service: Service): Attachment | undefined => {
    const network = traefikNetworkOf(service, project);
    return network === "unknown" ? undefined : network;
  };
  const keptNetworksOf = (
    service: Service,
    outsiders: readonly Service[],
  ): readonly Attachment[] => {
    if (!options.isMeshOnly) return service.networks;
    const needed = project.services.flatMap((one) =>
      outsiders.includes(one)
        ? one.networks
        : irreplaceableNetworks(one, choices.get(one)).concat(traefikNetwork(one) ?? []),
    );
    return sharedNetworks(service.networks, needed);
  };
  const { included } = options;
  const exclusions = findExclusions({ project, host, choices, included, keptNetworksOf });
  const joining = [...choices].filter(([service]) => !exclusions.has(service));
  const members = joining.map(([service, choice]): Member => {
    const keptNetworks = keptNetworksOf(service, [...exclusions.keys()]);
    return {
      ...choice,
      service,
      label: `${namespace}/${meshNameOf(service, project)}`,
      keptNetworks,
      prefersMesh: prefersMesh(keptNetworks, project),
      traefikNetwork: traefikNetwork(service)?.name,
      // A service without a known port is called directly for as long as it keeps its networks.
      findsPorts: choice.ports.length > 0 || (choice.whyNone === "unknown" && options.isMeshOnly),
      drainsBeforeStop:
        choice.ports.length > 0 && choice.ports.every(({ protocol }) => protocol === "http1"),
    };
  });
  return { ...options, namespace, project, host, members, exclusions };
}

/** Lists the networks on which a service has traffic that the mesh cannot carry. */
function irreplaceableNetworks(
  { networks, hasPreStartHooks }: Service,
  choice: PortChoice | undefined,
): readonly Attachment[] {
  const isCarried = choice && (choice.ports.length > 0 || choice.whyNone === "unknown");
  if (!isCarried || hasPreStartHooks) return networks;
  return networks.filter((one) => one.isExternal || one.hasIpv6 || "ipv4_address" in one.settings);
}

function prefersMesh(kept: readonly Attachment[], { services }: Project): boolean {
  return services
    .map(({ networks }) => sharedNetworks(kept, networks))
    .some((shared) => shared.length > 0 && shared.every(isRankedAfterMesh));
}
