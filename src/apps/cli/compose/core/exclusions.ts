import { LABEL_PREFIX } from "../../../agent/docker/core/container.ts";
import { NETWORK_NAME } from "../../../agent/docker/core/subnet.ts";
import { isDockerProxy, isWorker } from "./known-software.ts";
import { commandsOf, listensEverywhere } from "./port-evidence.ts";
import type { PortChoice } from "./ports.ts";
import {
  type Attachment,
  type HostFacts,
  type Project,
  type Service,
  sharedNetworks,
} from "./project.ts";
import { hasTraefikLabels, TRAEFIK_NETWORK_LABEL, traefikNetworkOf } from "./traefik.ts";

const IF_EVERYWHERE =
  "If `ss -ltn` in its container shows only 0.0.0.0, * or no port, pass it to --include.";

const HOST_NAME_RISK = `Such calls fail if the server listens on its host name, as Next.js does without HOSTNAME=0.0.0.0, and Docker gives that name to the address on ${NETWORK_NAME}. ${IF_EVERYWHERE}`;

/** Why a service stays outside the mesh, by the id of the finding. */
export const EXCLUSIONS = {
  "already-configured": `Left unchanged, because Weir's labels or the network ${NETWORK_NAME} are already set.`,
  "network-mode": "Left out, because a service with network_mode cannot join another network.",
  provider: "Left out, because a provider service has no container.",
  "internal-network": `Left out, because ${NETWORK_NAME} would end the isolation of a service that has only internal networks.`,
  "docker-api": `Left out, because a service that reads Docker's API could pick addresses on ${NETWORK_NAME}, where only listed ports answer. If it does not call such addresses, pass it to --include.`,
  "traefik-network": `Left out, because Traefik could pick the address on ${NETWORK_NAME}. Set the label ${TRAEFIK_NETWORK_LABEL} to the network that Traefik uses, and write the override again.`,
  "own-address":
    "Left out, because `hostname -i` in its command or health check would print two addresses.",
  "other-driver": `Left out, because the agent cannot reach a server that listens only on a network that is not a bridge. ${IF_EVERYWHERE}`,
  "host-name-moves": `Left out, because published ports, Traefik and calls to unlisted ports bypass the agent. ${HOST_NAME_RISK}`,
  "outside-callers": `Left out, because a service that stays outside the mesh may call it directly. ${HOST_NAME_RISK}`,
} as const;

export type Exclusion = keyof typeof EXCLUSIONS;

const ADDRESS_COMMAND = /\bhostname (-[iI]|--ip-address|--all-ip-addresses)\b/;

export interface ExclusionContext {
  readonly project: Project;
  readonly host: HostFacts;
  readonly choices: ReadonlyMap<Service, PortChoice>;
  /** The services for which the user has ruled out the risks of a second address. */
  readonly included: readonly string[];
  /** Lists the networks that a service keeps when it joins, if the given services stay outside. */
  readonly keptNetworksOf: (
    service: Service,
    outsiders: readonly Service[],
  ) => readonly Attachment[];
}

/** A service that could join, given the services that already stay outside. */
interface Candidate extends PortChoice {
  readonly service: Service;
  readonly kept: readonly Attachment[];
  readonly outsiders: readonly Service[];
}

export function findExclusions(context: ExclusionContext): Map<Service, Exclusion> {
  const { choices, included, keptNetworksOf } = context;
  const excluded = new Map<Service, Exclusion>();
  // A service that is left out calls its neighbours directly, which can leave them out too.
  for (let known = -1; known < excluded.size;) {
    known = excluded.size;
    for (const [service, choice] of choices) {
      if (excluded.has(service)) continue;
      const outsiders = [...excluded.keys()];
      const candidate = { ...choice, service, kept: keptNetworksOf(service, outsiders), outsiders };
      const risk = included.includes(service.name)
        ? undefined
        : secondAddressRiskOf(candidate, context);
      const exclusion = obstacleOf(service) ?? risk;
      if (exclusion !== undefined) excluded.set(service, exclusion);
    }
  }
  return excluded;
}

/** Docker puts internal networks last and dual-stack networks first, and then sorts by name. Source: moby, `Endpoint.Less`. */
export function isRankedAfterMesh({ isInternal, hasIpv6, name }: Attachment): boolean {
  return isInternal || (!hasIpv6 && name > NETWORK_NAME);
}

function obstacleOf({ labels, networks, networkMode, isProvider }: Service): Exclusion | undefined {
  const isOnMesh = networks.some(({ key, name }) => [key, name].includes(NETWORK_NAME));
  if (isOnMesh || Object.keys(labels).some((name) => name.startsWith(LABEL_PREFIX)))
    return "already-configured";
  if (isProvider) return "provider";
  if (networkMode !== undefined) return "network-mode";
  return networks.every(({ isInternal }) => isInternal) ? "internal-network" : undefined;
}

function secondAddressRiskOf(
  candidate: Candidate,
  context: ExclusionContext,
): Exclusion | undefined {
  const { service, kept } = candidate;
  const { project, host } = context;
  const { healthCheck, mountsDockerSocket } = service;
  const image = host.images.get(service.image);
  if (mountsDockerSocket || isDockerProxy(service.image)) return "docker-api";
  if (traefikNetworkOf(service, project) === "unknown") return "traefik-network";
  const check = healthCheck.length > 0 ? healthCheck : (image?.healthCheck ?? []);
  if ([...commandsOf(service, image), check.join(" ")].some((one) => ADDRESS_COMMAND.test(one)))
    return "own-address";
  if (kept.length === 0 || listensEverywhere(service, image)) return undefined;
  return singleAddressRiskOf(candidate, context);
}

/** Finds what would break if the service's server listened on only one of its addresses. */
function singleAddressRiskOf(
  { service, ports, whyNone, kept, outsiders }: Candidate,
  { project, host }: ExclusionContext,
): Exclusion | undefined {
  const commands = commandsOf(service, host.images.get(service.image));
  if (whyNone === "unknown" && isWorker(service.name, commands) && !hasTraefikLabels(service))
    return undefined;
  const hasOtherDriver = kept.some(
    ({ isBridge, name }) => !isBridge || host.otherDriverNetworks.includes(name),
  );
  if (ports.length > 0 && hasOtherDriver) return "other-driver";
  if (host.ranksHostName && !kept.every(isRankedAfterMesh)) return undefined;
  // Where Docker ranks the host name, published ports move with it, but a server may listen on its static address.
  const missesPublishedPorts =
    !host.ranksHostName || kept.some((one) => "ipv4_address" in one.settings);
  const hasDirectCallers =
    ports.length === 0 ||
    (service.publishesPorts && missesPublishedPorts) ||
    kept.some(({ isExternal }) => isExternal) ||
    traefikNetworkOf(service, project) !== undefined;
  if (hasDirectCallers) return "host-name-moves";
  return outsiders.some((one) => sharedNetworks(kept, one.networks).length > 0)
    ? "outside-callers"
    : undefined;
}
