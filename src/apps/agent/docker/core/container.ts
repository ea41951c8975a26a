export const LABEL_PREFIX = "weir.mesh/";

export interface ContainerNetwork {
  readonly name: string;
  /** `""` while the container has none. */
  readonly address: string;
  /** The container's additional names on this network, in lower case. */
  readonly aliases: readonly string[];
  readonly isInternal: boolean;
  /** Whether the host has an address in this network. An address in any other network could be another machine's. */
  readonly isOnHost: boolean;
  /** The address ranges of a bridge network; none for other drivers. */
  readonly subnets: readonly string[];
}

/** What the agent knows about a container. Signals are numbers, and times are wall-clock times. */
export interface Container {
  readonly id: string;
  readonly name: string;
  /** The container's name, its Compose service and its aliases on the bridge, in lower case. */
  readonly names: readonly string[];
  /** The id of the container's first process on the host; 0 if the agent cannot see it. */
  readonly pid: number;
  /** `running` includes paused containers. */
  readonly state: "created" | "running" | "exited";
  readonly startedAtMs: number;
  /** Docker's view of the container. A running container without a health check is `healthy`. */
  readonly health: "starting" | "healthy" | "unhealthy" | "paused";
  readonly hasPassedHealthCheck: boolean;
  readonly isOnBridge: boolean;
  /** The short id of the bridge's network, which Docker chooses at random on each host. Empty before the first start. */
  readonly bridgeId: string;
  readonly otherNetworks: readonly ContainerNetwork[];
  /** Whether the container runs in the network namespace of another container that is on the bridge. */
  readonly sharesBridgeAddress: boolean;
  /** Whether `docker compose run` has created the container, with a copy of its service's labels. */
  readonly isOneOff: boolean;
  /** The container's Compose project, if it has one. */
  readonly project: string | undefined;
  /** The container's service in its Compose file, and the services in its `depends_on`. */
  readonly composeService: string | undefined;
  readonly dependsOn: readonly string[];
  /** Whether Compose stops the container before it replaces a dependency. */
  readonly stopsBeforeDependencies: boolean;
  /** When the container last got an address on the bridge, if the agent has seen that event. */
  readonly connectedAtMs?: number | undefined;
  /** The address on the bridge; `""` while the container has none. */
  readonly address: string;
  /** The address to which the container's host name and published ports lead; `""` while the container has none. */
  readonly primaryAddress: string;
  /** The container's Weir labels, without their prefix. */
  readonly labels: Readonly<Record<string, string>>;
  /** The Weir labels of the container's image; `undefined` if the image was deleted before the agent saw it. */
  readonly imageLabels: Readonly<Record<string, string>> | undefined;
  readonly exposedPorts: readonly number[];
  /** The container's TCP ports that Docker publishes on the host. */
  readonly publishedPorts: readonly number[];
  /** Where Docker publishes the TCP port `target`, now or at the next start. `address` is `undefined` for all of the host's addresses. */
  readonly hostPorts: readonly {
    readonly target: number;
    readonly address: string | undefined;
    readonly port: number;
  }[];
  /** The running container's addresses on all networks. */
  readonly ipv6Addresses: readonly string[];
  readonly macAddresses: readonly string[];
  readonly isPrivileged: boolean;
  /** Capability names, in upper case and without `CAP_`. */
  readonly addedCapabilities: readonly string[];
  readonly droppedCapabilities: readonly string[];
  readonly dnsServers: readonly string[];
  readonly dnsSearch: readonly string[];
  readonly dnsOptions: readonly string[];
  readonly stopSignal: number;
  readonly imageStopSignal: number;
  /** The value of the label `stop-signal`, if it names a signal. */
  readonly labelledStopSignal: number | undefined;
  /** The time between the stop signal and SIGKILL. */
  readonly graceMs: number;
}

/** Whether the agent follows the container, and sends the stop signal that SIGCONT replaces. */
export function isManaged({ isOnBridge, sharesBridgeAddress, labels }: Container): boolean {
  return isOnBridge || sharesBridgeAddress || Object.keys(labels).length > 0;
}

/** Returns the container's addresses on all networks. */
export function addressesOf({ state, address, otherNetworks }: Container): string[] {
  const all = [address, ...otherNetworks.map((one) => one.address)];
  return state === "running" ? all.filter((one) => one !== "") : [];
}

/** Returns the container's addresses on its other networks that the agent can connect to. */
export function otherAddressesOf({ state, otherNetworks }: Container): string[] {
  const reachable = state === "running" ? otherNetworks.filter(({ isOnHost }) => isOnHost) : [];
  return reachable.flatMap(({ address }) => address || []);
}

/** Returns the address for a server that listens on only one. The agent must reach it, and published ports should. */
export function listeningAddressOf(container: Container): string {
  const { address, primaryAddress } = container;
  return otherAddressesOf(container).includes(primaryAddress) ? primaryAddress : address;
}

export type ContainerImage = Pick<Container, "labels" | "stopSignal">;

/** What Docker's list of containers tells without an inspection. */
export interface ListedContainer
  extends Pick<Container, "state" | "health" | "address" | "project"> {
  /** Whether the container has no Weir labels and cannot be on the bridge. */
  readonly isUnrelated: boolean;
}

export function matchesListing(
  known: Container | undefined,
  listed: ListedContainer | undefined,
): boolean {
  if (known === undefined || known.state !== listed?.state) return false;
  return (
    known.state !== "running" ||
    (known.health === listed.health && known.address === listed.address)
  );
}

/**
 * Whether a query in the mesh's domain may be a resolver's first attempt at an outside name. Such a query must not get
 * SERVFAIL, because musl then tries neither the other search domains nor the name itself.
 */
export function mayMeanOutsideName(
  { otherNetworks, dnsSearch, dnsOptions }: Container,
  name: string,
): boolean {
  const typedDots = name.split(".").length - 2;
  if (dnsSearch.length > 1) return true;
  return typedDots === 0 ? otherNetworks.length > 0 : typedDots < ndotsOf(dnsOptions);
}

/** Returns the number of dots from which a resolver tries a name before its search domains. Docker's default is 0. */
export function ndotsOf(dnsOptions: readonly string[]): number {
  return Number(dnsOptions.findLast((option) => option.startsWith("ndots:"))?.split(":")[1] ?? 0);
}

/** Replaces an unlimited grace period, which Docker writes as a negative number. */
export const MAX_GRACE_SECONDS = 86_400;

export interface SentSignal {
  readonly signal: number;
  readonly atMs: number;
}

/** Linux's signal numbers. Source: signal(7). */
export const SIGNAL = { kill: 9, term: 15, cont: 18 } as const;

/** How long a container may outlive its grace period before the agent concludes that Docker is not stopping it. */
const KILL_MARGIN_MS = 5_000;

export interface ContainerStop {
  readonly beganAtMs: number;
  /** When the drain must end, so that the application keeps half of its grace period. */
  readonly drainUntilMs: number;
  /** The signal that the agent must send after the drain; `undefined` if the application has already got one. */
  readonly owedSignal: number | undefined;
}

/** Returns the signal that stops the application, also if SIGCONT has replaced it. */
export function actualStopSignal(container: Container): number {
  const { stopSignal, labelledStopSignal, imageStopSignal } = container;
  const candidates = [stopSignal, labelledStopSignal ?? imageStopSignal];
  return candidates.find((one) => one !== SIGNAL.cont) ?? SIGNAL.term;
}

/**
 * Decides whether a container is stopping. Other signals, such as a SIGHUP for a reload, do not count.
 * @param sent the signals that the agent has sent, which Docker may not report
 */
export function findStop(
  container: Container,
  signals: readonly SentSignal[],
  nowMs: number,
  sent: readonly SentSignal[] = [],
): ContainerStop | undefined {
  const { state, startedAtMs, stopSignal, graceMs } = container;
  const actualSignal = actualStopSignal(container);
  const lifetimeMs = graceMs + KILL_MARGIN_MS;
  const stops = [...signals, ...sent].filter(
    ({ signal, atMs }) =>
      [stopSignal, actualSignal, SIGNAL.kill].includes(signal) &&
      atMs >= startedAtMs &&
      nowMs < atMs + lifetimeMs,
  );
  const [first] = stops;
  if (state !== "running" || first === undefined) return undefined;
  return {
    beganAtMs: first.atMs,
    drainUntilMs: first.atMs + graceMs / 2,
    owedSignal: stops.some(({ signal }) => signal === actualSignal || signal === SIGNAL.kill)
      ? undefined
      : actualSignal,
  };
}
