/** Gives names and services the meaning that they have in the caller's Compose project. */
import type { Instance } from "../../../../shared/core/instance.ts";
import { type ServiceKey, splitServiceKey } from "../../../../shared/core/names.ts";
import type { Container, ContainerNetwork } from "./container.ts";

/** The instance label that names a container's Compose project. */
export const PROJECT_LABEL = "weir-project";

export interface KnownContainer {
  readonly container: Container;
  /** `undefined` for a container outside the mesh. */
  readonly membership?:
    | {
        readonly service: ServiceKey;
        readonly isShared: boolean;
        readonly findsPorts?: boolean;
        readonly mayOnlyCall?: boolean;
        readonly local: { readonly instance: Pick<Instance, "id" | "ports"> } | undefined;
      }
    | undefined;
}

export interface ProjectName {
  /** The service that the name stands for; `undefined` if the name selects individual containers. */
  readonly service: ServiceKey | undefined;
  /** The named containers that are running. */
  readonly running: readonly Container[];
  /** With a service, the addresses that work without the mesh. Otherwise, the answer to the query. */
  readonly addresses: readonly string[];
}

/** Returns the networks of `called`, other than the mesh, on which `caller` is too. */
export function sharedNetworks(caller: Container, called: Container): ContainerNetwork[] {
  return called.otherNetworks.filter(({ name }) =>
    caller.otherNetworks.some((own) => own.name === name),
  );
}

/** Returns the service whose requests the container takes. */
export function servedService({ membership }: KnownContainer): ServiceKey | undefined {
  return membership?.local && membership.service;
}

/** @returns `undefined` if the caller's project does not use the name, which is in lower case */
export function findProjectName(
  caller: Container,
  name: string,
  all: readonly KnownContainer[],
): ProjectName | undefined {
  if (caller.project === undefined) return undefined;
  const project = all.filter(({ container }) => container.project === caller.project);
  const named = project.filter(({ container }) => hasName(container, name, caller));
  if (named.length === 0) return undefined;
  const running = named.filter(isRunning);
  // During a deploy that changes the labels, the running containers decide.
  const [first, ...others] = new Set((running.length > 0 ? running : named).map(servedService));
  const isWholeService =
    first !== undefined &&
    others.length === 0 &&
    (splitServiceKey(first).service === name ||
      project.every(
        (one) => servedService(one) !== first || !isRunning(one) || named.includes(one),
      ));
  const addressOf = (one: KnownContainer): string | undefined =>
    isWholeService || servedService(one) === undefined
      ? sharedNetworks(caller, one.container).find(({ address }) => address !== "")?.address
      : one.container.address;
  return {
    service: isWholeService ? first : undefined,
    running: running.map(({ container }) => container),
    addresses: running.flatMap((one) => addressOf(one) || []),
  };
}

function isRunning({ container }: KnownContainer): boolean {
  return container.state === "running";
}

function hasName(called: Container, name: string, caller: Container): boolean {
  const shared = sharedNetworks(caller, called);
  return (
    (called.names.includes(name) && (called.isOnBridge || shared.length > 0)) ||
    shared.some(({ aliases }) => aliases.includes(name))
  );
}

/** Returns the projects that have containers of a service; none if the service is shared on purpose. */
export function separateProjects(service: ServiceKey, all: readonly KnownContainer[]): string[] {
  const members = all.filter((one) => servedService(one) === service);
  if (members.some(({ membership }) => membership?.isShared)) return [];
  return [...new Set(members.flatMap(({ container }) => container.project ?? []))].sort();
}

/** Returns the projects whose instances a caller must not use, because its own project defines the service too. */
export function excludedProjects(
  caller: KnownContainer,
  key: ServiceKey,
  all: readonly KnownContainer[],
): string[] {
  const { project, dependsOn } = caller.container;
  if (project === undefined) return [];
  const { namespace, service } = splitServiceKey(key);
  const projects = separateProjects(key, all);
  const isRemovedDependency =
    dependsOn.includes(service) &&
    namespace === namespaceOf(caller) &&
    !all.some(
      ({ container }) => container.project === project && container.composeService === service,
    );
  const isOwn = projects.includes(project) || isRemovedDependency;
  return isOwn ? projects.filter((one) => one !== project) : [];
}

/** A container that has, or had, an address on the bridge. */
export interface AddressHolder extends KnownContainer {
  /** Infinite while the container has the address. */
  readonly heldUntilMs: number;
}

/**
 * Finds the container that a caller means by a container's own address. On the shared bridge, Docker answers a name
 * with the containers of all projects, and passes a free address on to any project.
 * @param holders the holders of the called address, the latest first
 * @returns `undefined` if the caller may not use the address
 */
export function findAddressee(
  caller: KnownContainer,
  port: number,
  holders: readonly AddressHolder[],
  all: readonly KnownContainer[],
): KnownContainer | undefined {
  const { project, startedAtMs } = caller.container;
  const hasPort = ({ membership }: KnownContainer): boolean =>
    membership?.local?.instance.ports.some((one) => one.port === port) === true;
  const isOwn = ({ container }: KnownContainer): boolean => container.project === project;
  const known = holders.filter(({ heldUntilMs }) => heldUntilMs >= startedAtMs);
  const [latest] = known;
  if (latest === undefined) return undefined;
  const { container } = latest;
  // A proxy that shares a network with another project means that project's containers.
  if (hasPort(latest) && sharedNetworks(caller.container, container).length > 0) return latest;
  const own = known.find((one) => isOwn(one) && hasPort(one));
  if (own !== undefined) return own;
  const namesakes = all.filter(
    (one) => isOwn(one) && one.container.names.some((name) => container.names.includes(name)),
  );
  if (namesakes.length > 0) return namesakes.find(hasPort);
  const isNeighbour = project === undefined || namespaceOf(caller) === namespaceOf(latest);
  return isNeighbour && hasPort(latest) ? latest : undefined;
}

function namespaceOf({ membership }: KnownContainer): string | undefined {
  return membership && splitServiceKey(membership.service).namespace;
}
