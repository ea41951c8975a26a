import type { Socket } from "node:net";
import { resetSocket } from "../../../proxy/connections/reset-socket.ts";
import type { DataPlane } from "../../../proxy/data-plane.ts";
import { SERVICE_WAIT_MS } from "../../../proxy/request/request-path.ts";
import { createRefusalLogger } from "../../../proxy/tcp/tcp-listener.ts";
import { applicationPorts, isContainer } from "../../../routing/core/port-choice.ts";
import type { Endpoint } from "../../../shared/core/endpoint.ts";
import { hash64 } from "../../../shared/core/hash.ts";
import type { Port } from "../../../shared/core/instance.ts";
import { errorMessage, MeshError } from "../../../shared/core/mesh-error.ts";
import { type ServiceKey, splitServiceKey } from "../../../shared/core/names.ts";
import { listen } from "../../../shared/listener/listen.ts";
import type { Log } from "../../../shared/log/log.ts";
import type { Clock } from "../../../shared/timing/clock.ts";
import { RetriedSave } from "../../../shared/timing/retried-save.ts";
import { SerialQueue } from "../../../shared/timing/serial-queue.ts";
import type { ServicePortManager } from "../application/service-ports.ts";
import { type CallTarget, meshHostOf } from "./container-calls.ts";
import type { Redirect } from "./core/bridge-rules.ts";
import { type BridgeSubnet, findServiceAddress } from "./core/subnet.ts";
import type { HostNetwork } from "./io/host-network.ts";
import type { AddressFile } from "./io/state-files.ts";

/** Listeners avoid the service's own port numbers, which Docker binds on all addresses if the host publishes them. */
export const FIRST_LISTEN_PORT = 15_060;

/** Limits the listeners of a service whose instances all have different port numbers. */
const MAX_LISTENERS = 32;

/** How long the address of a deleted service stays reserved for clients that have cached it. */
const RESERVED_MS = 86_400_000;

export interface ServiceAddressOptions {
  readonly subnet: BridgeSubnet;
  readonly clock: Clock;
  readonly log: Log;
  /** The host's own data plane, which watches every service that has an address. */
  readonly plane: DataPlane;
  readonly servicePorts: ServicePortManager;
  readonly network: HostNetwork;
  readonly file: AddressFile;
  /** Returns the ports of each local container of the service. */
  localPortsOf(service: ServiceKey): readonly (readonly Port[])[];
  accept(socket: Socket, called: CallTarget, refused: (why: string) => void): void;
}

interface PortListener extends Redirect {
  /** A listener that is not in use refuses connections. Without its rule, Docker's published ports would take them. */
  setInUse(isInUse: boolean): Promise<void>;
  stop(): Promise<void>;
}

interface Assignment {
  readonly address: string;
  /** The listeners by called port. Node cannot read a redirected connection's original port, so the listener implies it. */
  readonly listeners: Map<number | undefined, PortListener>;
  readonly work: SerialQueue;
  readonly unfollow: (() => void) | undefined;
  existedAtMs: number;
  /** Whether the rules of all listeners have been installed. */
  isRedirected: boolean;
}

/** Gives each called service a persistent address on the bridge, and accepts the connections to that address. */
export class ServiceAddresses {
  readonly #options: ServiceAddressOptions;
  readonly #assigned = new Map<ServiceKey, Assignment>();
  readonly #saver: RetriedSave;
  #failure: string | undefined;
  #isStopped = false;

  constructor(options: ServiceAddressOptions) {
    const { clock, log, file } = options;
    this.#options = options;
    const write = (): Promise<void> =>
      file.save(
        Object.fromEntries(
          Array.from(this.#assigned, ([service, { address }]) => [service, address]),
        ),
      );
    this.#saver = new RetriedSave(clock, write, (err) =>
      log.warn({ err }, "the service addresses could not be saved"),
    );
    for (const [service, address] of Object.entries(file.saved))
      this.#assign(service as ServiceKey, address);
  }

  /** Why a service could not get an address or a listener since the last review. */
  get problem(): string | undefined {
    return this.#failure;
  }

  /** Returns a service's address once it leads to the agent; `undefined` for an unknown service. @throws MeshError */
  async resolve(key: ServiceKey): Promise<string | undefined> {
    const { plane } = this.#options;
    const { namespace, service } = splitServiceKey(key);
    // During an outage of the control plane, waiting would delay every lookup of a container outside the mesh.
    const { isConnected, problem } = plane.connection;
    if (!this.#exists(key) && (isConnected || !problem))
      await plane.table.waitFor(namespace, service, SERVICE_WAIT_MS);
    if (!this.#exists(key) || this.#isStopped) return undefined;
    const assignment = this.#assigned.get(key) ?? this.#allocate(key);
    await this.#openListeners(key, assignment);
    return assignment.address;
  }

  /** Whether a control plane currently confirms what the agent knows about a service. */
  isCurrent(key: ServiceKey): boolean {
    const { connection, table } = this.#options.plane;
    return connection.isConnected && table.entry(key)?.origin === "live";
  }

  /** Opens missing listeners, and frees the addresses of services that were deleted long ago. Never rejects. */
  async review(): Promise<void> {
    if (this.#isStopped) return;
    const nowMs = this.#options.clock.nowMs();
    this.#failure = undefined;
    await Promise.allSettled(
      Array.from(this.#assigned, async ([key, assignment]) => {
        if (this.#exists(key)) assignment.existedAtMs = nowMs;
        if (nowMs - assignment.existedAtMs < RESERVED_MS)
          return this.#openListeners(key, assignment);
        this.#assigned.delete(key);
        this.#saver.saveLater();
        await Promise.all([release(assignment), this.#redirect()]);
      }),
    );
  }

  /** Call after the local containers have changed. Never rejects. */
  async reviewPorts(): Promise<void> {
    await Promise.allSettled(
      Array.from(this.#assigned, ([key, assignment]) => this.#openListeners(key, assignment)),
    );
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    await Promise.all([this.#saver.stop(), ...Array.from(this.#assigned.values(), release)]);
  }

  #exists(key: ServiceKey): boolean {
    const { plane, localPortsOf } = this.#options;
    if (localPortsOf(key).length > 0) return true;
    const entry = plane.table.entry(key);
    if (entry?.origin !== "live") return this.#assigned.has(key);
    return entry.exists || entry.upstream.rules !== undefined || entry.set.endpoints().length > 0;
  }

  /** Derives the address from the name, so that most addresses survive even the loss of the state directory. */
  #allocate(key: ServiceKey): Assignment {
    const { subnet } = this.#options;
    const address = findServiceAddress(
      subnet,
      hash64(key),
      new Set(Array.from(this.#assigned.values(), (one) => one.address)),
    );
    if (address === undefined)
      this.#fail(
        new MeshError(
          "LIMIT_REACHED",
          `${subnet.serviceRange} has no free address for ${key}; give --docker a larger subnet`,
        ),
      );
    const assignment = this.#assign(key, address);
    void assignment.work.run(() => this.#saver.save());
    return assignment;
  }

  #assign(key: ServiceKey, address: string): Assignment {
    const {
      plane: { table },
      clock,
    } = this.#options;
    const { namespace, service } = splitServiceKey(key);
    const entry = table.subscribe(namespace, service);
    const unfollow =
      entry &&
      table.follow(entry, () => void this.#openListeners(key, assignment).catch(() => undefined));
    const assignment: Assignment = {
      address,
      listeners: new Map(),
      work: new SerialQueue(),
      unfollow,
      existedAtMs: clock.nowMs(),
      isRedirected: false,
    };
    this.#assigned.set(key, assignment);
    return assignment;
  }

  #openListeners(key: ServiceKey, assignment: Assignment): Promise<void> {
    const { listeners, work } = assignment;
    return work
      .run(async () => {
        if (this.#isStopped) return;
        const wanted = [undefined, ...this.#distinctPorts(key)];
        const missing = wanted.filter((port) => !listeners.has(port));
        if (listeners.size + missing.length > MAX_LISTENERS)
          await this.#closeOthers(assignment, wanted);
        for (const port of missing.slice(0, MAX_LISTENERS - listeners.size)) {
          listeners.set(port, await this.#listen(key, assignment, port));
          assignment.isRedirected = false;
        }
        if (!assignment.isRedirected) await this.#redirect();
        assignment.isRedirected = true;
        await listeners.get(undefined)?.setInUse(this.#takesAnyPort(key));
      })
      .catch((error: unknown) => this.#fail(error));
  }

  /** Makes room, because each container can bring ports that the kernel has chosen at random. */
  async #closeOthers(
    { listeners }: Assignment,
    wanted: readonly (number | undefined)[],
  ): Promise<void> {
    const unused = [...listeners.values()].filter(({ port }) => !wanted.includes(port));
    for (const { port } of unused) listeners.delete(port);
    try {
      await this.#redirect();
    } finally {
      await Promise.all(unused.map(({ stop }) => stop()));
    }
  }

  /** Includes the instances that a deploy is replacing, because a held call must reach the right port of the replacement. */
  #endpointsOf(key: ServiceKey): Endpoint[] {
    const entry = this.#options.plane.table.entry(key);
    return entry ? [...entry.set.endpoints(), ...entry.upstream.restarts.awaited] : [];
  }

  /** Returns the port numbers that select an instance's port. An instance with one port needs none, unless it is a container. */
  #distinctPorts(key: ServiceKey): Set<number> {
    const local = this.#options.localPortsOf(key).flatMap((ports) => ports.map(({ port }) => port));
    const registered = this.#endpointsOf(key)
      .filter((one) => one.ports.length > 1 || isContainer(one))
      .flatMap(applicationPorts);
    // The numbers come from the metadata of other hosts, and one invalid number would make nft reject all rules.
    return new Set(
      [...local, ...registered].filter(
        (port) => Number.isInteger(port) && port > 0 && port <= 65_535,
      ),
    );
  }

  /** Whether a call to any other number may have a destination. Containers refuse it, as they do without the mesh. */
  #takesAnyPort(key: ServiceKey): boolean {
    const { plane, localPortsOf } = this.#options;
    const [other] = plane.table.entry(key)?.upstream.rules?.others ?? [];
    const endpoints = this.#endpointsOf(key);
    if (other !== undefined || !endpoints.every(isContainer)) return true;
    return endpoints.length === 0 && localPortsOf(key).length === 0;
  }

  async #listen(
    key: ServiceKey,
    { address, listeners }: Assignment,
    port: number | undefined,
  ): Promise<PortListener> {
    const { log, servicePorts, localPortsOf, accept } = this.#options;
    const called = { service: key, port };
    const refused = createRefusalLogger(log, address, meshHostOf(called));
    const options = { name: `calls to ${key}`, flag: "--docker", mayMove: true };
    // A listener that refuses connections has released its port, but still has its rule.
    const taken = new Set(Array.from(listeners.values(), (one) => one.listen));
    let free = FIRST_LISTEN_PORT;
    while (taken.has(`${address}:${free}`)) free++;
    const sockets = new Set<Socket>();
    const listener = await listen(`${address}:${free}`, options, (socket) => {
      if (port === undefined) sockets.add(socket.once("close", () => sockets.delete(socket)));
      accept(socket, called, refused);
    });
    const isTcp = (): boolean => {
      const ports = localPortsOf(key)
        .flat()
        .filter((one) => (port ?? one.port) === one.port);
      return ports.length > 0 && ports.every(({ protocol }) => protocol === "tcp");
    };
    const follow = (): (() => void) =>
      servicePorts.follow({
        address: listener.bound,
        service: key,
        destination: { calledPort: port, exactFor: key },
        get isTcp() {
          return isTcp();
        },
        waitsForEndpoints: true,
        setAccepting: listener.setAccepting,
      });
    let unfollow = port === undefined ? undefined : follow();
    let isUsed = port === undefined ? undefined : true;
    const setInUse = async (isInUse: boolean): Promise<void> => {
      if (isInUse === isUsed) return;
      unfollow?.();
      await listener.setAccepting(isInUse);
      [isUsed, unfollow] = [isInUse, isInUse ? follow() : undefined];
      // These connections can reach no container, but their clients' next connections may.
      if (!isInUse) for (const socket of sockets) resetSocket(socket);
    };
    const stop = (): Promise<void> => {
      unfollow?.();
      return listener.stop();
    };
    return { address, port, listen: listener.bound, setInUse, stop };
  }

  #redirect(): Promise<void> {
    return this.#options.network.redirect(
      "services",
      [...this.#assigned.values()].flatMap(({ listeners }) => [...listeners.values()]),
    );
  }

  #fail(error: unknown): never {
    if (this.#failure === undefined) this.#options.log.error({}, errorMessage(error));
    this.#failure = errorMessage(error);
    throw error;
  }
}

async function release({ unfollow, work, listeners }: Assignment): Promise<void> {
  unfollow?.();
  await work.run(() => Promise.all(Array.from(listeners.values(), ({ stop }) => stop())));
}
