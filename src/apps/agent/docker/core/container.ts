export const LABEL_PREFIX = "weir.mesh/";

/** What the agent knows about a container. Signals are numbers, and times are wall-clock times. */
export interface Container {
  readonly id: string;
  readonly name: string;
  /** `running` includes paused containers. */
  readonly state: "created" | "running" | "exited";
  readonly startedAtMs: number;
  /** Docker's view of the container. A running container without a health check is `healthy`. */
  readonly health: "starting" | "healthy" | "unhealthy" | "paused";
  readonly isOnBridge: boolean;
  readonly hasOtherNetworks: boolean;
  /** Whether the container runs in the network namespace of another container that is on the bridge. */
  readonly sharesBridgeAddress: boolean;
  /** Whether `docker compose run` has created the container, with a copy of its service's labels. */
  readonly isOneOff: boolean;
  /** The container's Compose project, if it has one. */
  readonly project: string | undefined;
  /** The container's service in its Compose file, and the services in its `depends_on`. */
  readonly composeService: string | undefined;
  readonly dependsOn: readonly string[];
  /** When the container last got an address on the bridge, if the agent has seen that event. */
  readonly connectedAtMs?: number | undefined;
  /** The address on the bridge; `""` while the container has none. */
  readonly address: string;
  /** The container's Weir labels, without their prefix. */
  readonly labels: Readonly<Record<string, string>>;
  /** The Weir labels of the container's image; `undefined` if the image was deleted before the agent saw it. */
  readonly imageLabels: Readonly<Record<string, string>> | undefined;
  readonly exposedPorts: readonly number[];
  /** The container's TCP ports that Docker publishes on the host. */
  readonly publishedPorts: readonly number[];
  readonly isPrivileged: boolean;
  /** Capability names, in upper case and without `CAP_`. */
  readonly addedCapabilities: readonly string[];
  readonly droppedCapabilities: readonly string[];
  readonly dnsServers: readonly string[];
  readonly dnsSearch: readonly string[];
  readonly dnsOptions: readonly string[];
  readonly stopSignal: number;
  readonly imageStopSignal: number;
  /** The time between the stop signal and SIGKILL. */
  readonly graceMs: number;
}

export type ContainerImage = Pick<Container, "labels" | "stopSignal">;

/** What Docker's list of containers tells without an inspection. */
export interface ListedContainer extends Pick<Container, "state" | "health" | "address"> {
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
  { hasOtherNetworks, dnsSearch, dnsOptions }: Container,
  name: string,
): boolean {
  const typedDots = name.split(".").length - 2;
  if (dnsSearch.length > 1) return true;
  return typedDots === 0 ? hasOtherNetworks : typedDots < ndotsOf(dnsOptions);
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
  /** When the drain must end, so that the application keeps half of its grace period. */
  readonly drainUntilMs: number;
  /** The signal that the agent must send after the drain; `undefined` if the application has already got one. */
  readonly owedSignal: number | undefined;
}

/** Decides whether a container is stopping. Other signals, such as a SIGHUP for a reload, do not count. */
export function findStop(
  container: Container,
  signals: readonly SentSignal[],
  nowMs: number,
): ContainerStop | undefined {
  const { state, startedAtMs, stopSignal, imageStopSignal, graceMs } = container;
  const actualSignal =
    [stopSignal, imageStopSignal].find((one) => one !== SIGNAL.cont) ?? SIGNAL.term;
  const lifetimeMs = graceMs + KILL_MARGIN_MS;
  const stops = signals.filter(
    ({ signal, atMs }) =>
      [stopSignal, actualSignal, SIGNAL.kill].includes(signal) &&
      atMs >= startedAtMs &&
      nowMs < atMs + lifetimeMs,
  );
  const [first] = stops;
  if (state !== "running" || first === undefined) return undefined;
  return {
    drainUntilMs: first.atMs + graceMs / 2,
    owedSignal: stops.some(({ signal }) => signal === actualSignal || signal === SIGNAL.kill)
      ? undefined
      : actualSignal,
  };
}
