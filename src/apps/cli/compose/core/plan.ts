import { LABEL_PREFIX } from "../../../agent/docker/core/container.ts";
import { NETWORK_NAME } from "../../../agent/docker/core/subnet.ts";
import { meshNameOf, namespaceOfProject } from "./names.ts";
import { choosePorts, type PortChoice } from "./ports.ts";
import {
  type Attachment,
  type HostFacts,
  type Project,
  type Service,
  sharedNetworks,
} from "./project.ts";

export interface PlanOptions {
  readonly namespace: string | undefined;
  readonly agentAddress: string;
  readonly isMeshOnly: boolean;
}

/** A service that joins the mesh. */
export interface Member extends PortChoice {
  readonly service: Service;
  /** `NAMESPACE/NAME` */
  readonly label: string;
  readonly keptNetworks: readonly Attachment[];
  /** Whether Docker would by default prefer the mesh network for the default route, or for a peer's name. */
  readonly prefersMesh: boolean;
  readonly drainsBeforeStop: boolean;
}

export interface Plan extends PlanOptions {
  readonly namespace: string;
  readonly project: Project;
  readonly host: HostFacts;
  readonly members: readonly Member[];
}

export type Exclusion = "already-configured" | "network-mode" | "provider" | "internal-network";

export function planOverride(project: Project, host: HostFacts, options: PlanOptions): Plan {
  const namespace = options.namespace ?? namespaceOfProject(project);
  const choices = new Map(
    project.services
      .filter((service) => exclusionOf(service) === undefined)
      .map((service) => [service, choosePorts(service, host.images.get(service.image), project)]),
  );
  const needed = project.services.flatMap((service) =>
    options.isMeshOnly ? irreplaceableNetworks(service, choices.get(service)) : service.networks,
  );
  const members = [...choices].map(([service, choice]): Member => {
    const keptNetworks = sharedNetworks(service.networks, needed);
    return {
      ...choice,
      service,
      label: `${namespace}/${meshNameOf(service, project)}`,
      keptNetworks,
      prefersMesh: prefersMesh(keptNetworks, project),
      drainsBeforeStop:
        choice.ports.length > 0 && choice.ports.every(({ protocol }) => protocol === "http1"),
    };
  });
  return { ...options, namespace, project, host, members };
}

export function exclusionOf({
  labelNames,
  networks,
  networkMode,
  isProvider,
}: Service): Exclusion | undefined {
  const isOnMesh = networks.some(({ key, name }) => [key, name].includes(NETWORK_NAME));
  if (isOnMesh || labelNames.some((name) => name.startsWith(LABEL_PREFIX)))
    return "already-configured";
  if (isProvider) return "provider";
  if (networkMode !== undefined) return "network-mode";
  return networks.every(({ isInternal }) => isInternal) ? "internal-network" : undefined;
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

/** Docker puts internal networks last and dual-stack networks first, and then sorts by name. Source: moby, `Endpoint.Less`. */
function prefersMesh(kept: readonly Attachment[], { services }: Project): boolean {
  const isAfterMesh = ({ isInternal, hasIpv6, name }: Attachment): boolean =>
    isInternal || (!hasIpv6 && name > NETWORK_NAME);
  return services
    .map(({ networks }) => sharedNetworks(kept, networks))
    .some((shared) => shared.length > 0 && shared.every(isAfterMesh));
}
