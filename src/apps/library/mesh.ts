import { EventEmitter } from "node:events";
import type { Dispatcher } from "undici";
import { callerServices } from "../../client/caller-services.ts";
import type { ConnectionChange } from "../../client/connection-loop.ts";
import type { DrainDependencies } from "../../client/drain-instance.ts";
import type { RegistrationView } from "../../client/local-registration.ts";
import { DataPlane } from "../../proxy/data-plane.ts";
import type { ExchangeHandler } from "../../proxy/exchange.ts";
import { splitServiceName } from "../../proxy/settings.ts";
import type { Port } from "../../shared/core/instance.ts";
import { MeshError } from "../../shared/core/mesh-error.ts";
import { type ServiceKey, serviceKey } from "../../shared/core/names.ts";
import { registrationNamespace } from "../../shared/core/own-namespace.ts";
import { pause } from "../../shared/timing/pause.ts";
import {
  type InstanceOptions,
  inOwnNamespace,
  localInstanceFrom,
  type MeshConfig,
} from "./options.ts";
import type { Pick } from "./pick.ts";
import { Picker, type PickOptions } from "./picker.ts";
import { whenReady } from "./ready.ts";
import type { Registration } from "./registration.ts";
import { OwnRegistrations } from "./registrations.ts";
import { openInstanceInboundPorts, type ServingDependencies } from "./served-instance.ts";
import type { PortRequestCounters } from "./served-ports.ts";
import { joinWorkers, type WorkerDependencies } from "./workers/join-workers.ts";

/** How long `close` waits for drains, and then again for requests in flight. */
const CLOSE_BUDGET_MS = 10_000;

/** The part of pm2's kill timeout that is kept for deregistering, and for the application's own shutdown. */
const KILL_MARGIN_MS = 500;

/** How often `close` checks for requests in flight. */
const IDLE_CHECK_MS = 10;

/** The HTTP clients of a mesh. */
export interface HttpClients<Fetch> {
  readonly dispatcher: Dispatcher;
  readonly fetch: Fetch;
  /** Rejects all further requests. */
  refuse(): void;
  /** Aborts requests in flight and closes all connections. */
  cut(): Promise<void>;
}

/** The I/O dependencies of a mesh. */
export interface MeshDependencies<Fetch>
  extends ServingDependencies,
    WorkerDependencies,
    DrainDependencies {
  readonly hostName: string;
  readonly servedPorts: PortRequestCounters;
  /** Called when the mesh has closed. */
  readonly release?: (() => Promise<void>) | undefined;
  /** Resolves at the first SIGTERM or SIGINT; a second one ends the process at once. */
  readonly stopSignal: () => Promise<unknown>;
  /** How long after its stop signal pm2 kills this process; `undefined` without pm2. */
  readonly killTimeoutMs?: number | undefined;
  /** How long a drain without a given timeout may wait for clients with cached lists. */
  readonly listWaitMs: number;
  readonly openHttp: (handler: ExchangeHandler, identity: string) => HttpClients<Fetch>;
  /**
   * Resolves gRPC clients' `weir:` targets through this mesh.
   * @returns a function that unregisters the mesh
   */
  readonly openGrpc: (name: string, plane: DataPlane, namespace: () => string) => () => void;
}

/** The events of a mesh. */
export interface MeshEvents {
  /** The mesh is connected to a control plane. */
  connected: [{ readonly address: string; readonly replicaId: string }];
  /** The connection to the control plane was lost or refused; requests continue with the known endpoints. */
  disconnected: [{ readonly address: string; readonly problem: string }];
  /** An instance of this program was registered, refused, superseded or evicted. */
  registration: [RegistrationView];
}

/** An open connection to the mesh. @see Mesh.connect */
export class OpenMesh<Fetch> extends EventEmitter<MeshEvents> {
  /** Unique among agents and meshes. A drain reports this id while it waits for this mesh. */
  readonly id: string;
  /** Balances `http://SERVICE.weir` for undici's `request`, `stream`, `fetch`, `setGlobalDispatcher` and others. */
  readonly dispatcher: Dispatcher;
  /** Works like the global `fetch`; the mesh balances `http://SERVICE.weir`. */
  readonly fetch: Fetch;
  #config: MeshConfig;
  /** Every service that the program has registered. A closed registration does not change the meaning of names again. */
  readonly #served = new Set<string>();
  readonly #deps: MeshDependencies<Fetch>;
  readonly #plane: DataPlane;
  readonly #picker: Picker;
  readonly #registrations: OwnRegistrations;
  readonly #http: HttpClients<Fetch>;
  readonly #closeGrpc: () => void;
  #news: ((news?: ConnectionChange) => void) | undefined;
  #closed: Promise<void> | undefined;

  constructor(config: MeshConfig, id: string, deps: MeshDependencies<Fetch>) {
    super();
    this.id = id;
    this.#config = config;
    this.#deps = deps;
    this.#plane = new DataPlane(
      {
        id: () => id,
        config,
        routes: [],
        program: "library",
        takeServed: () => this.#registrations.takeServed(deps.servedPorts),
        onRegistration: (view) => this.#registrationChanged(view),
        onConnection: (news) => this.#connectionChanged(news),
        onListing: () => this.#news?.(),
      },
      deps,
    );
    const { table, path, caller } = this.#plane;
    this.#picker = new Picker(table, deps.clock, deps.random, id, caller, deps.log);
    const beforeKillMs = Math.max(
      CLOSE_BUDGET_MS,
      (deps.killTimeoutMs ?? Infinity) - KILL_MARGIN_MS,
    );
    const listWaitMs = Math.min(deps.listWaitMs, beforeKillMs);
    this.#registrations = new OwnRegistrations(this.#plane, deps, listWaitMs);
    this.#http = deps.openHttp(path, id);
    this.dispatcher = this.#http.dispatcher;
    this.fetch = this.#http.fetch;
    this.#closeGrpc = deps.openGrpc(config.name, this.#plane, () => this.#config.namespace);
  }

  /** Resolves when the endpoints of every service in `subscribe` are known. */
  async open(timeoutMs: number, signal: AbortSignal | undefined): Promise<void> {
    const follow = (listener: (news?: ConnectionChange) => void) => {
      this.#news = listener;
    };
    const ready = whenReady({
      plane: this.#plane,
      config: this.#config,
      clock: this.#deps.clock,
      follow,
      timeoutMs,
      signal,
    });
    this.#plane.start();
    try {
      await ready;
    } catch (error) {
      await this.close(0);
      throw error;
    } finally {
      this.#news = undefined;
    }
  }

  /** Whether the mesh is connected to a control plane. Requests also work while it is disconnected. */
  get isConnected(): boolean {
    return this.#plane.connection.isConnected;
  }

  /** The number of requests in flight through `fetch` and the dispatcher. */
  get inFlight(): number {
    return this.#plane.path.inFlight;
  }

  /**
   * Registers an instance of this program, and renews its lease until the registration is closed.
   *
   * @param options the fields of an entry of `instances` in an agent's settings. `id` defaults to `HOST:PORT`. There is
   * no probe by default: the instance counts as alive while its lease is renewed. A mesh with an identity opens an
   * inbound port in front of the program's port, for mutual TLS and access rules.
   * @throws MeshError INVALID_ARGUMENT that names each invalid field, ALREADY_REGISTERED, SUPERSEDED, TIMEOUT.
   */
  async register(
    options: InstanceOptions,
    { signal }: { readonly signal?: AbortSignal } = {},
  ): Promise<Registration> {
    this.#mustBeOpen("register");
    const { namesIn, locality } = this.#config;
    const certified = callerServices(this.#deps.identity, this.#config);
    const namespace = namesIn ? registrationNamespace(certified) : this.#config.namespace;
    const { hostName } = this.#deps;
    const local = localInstanceFrom(options, { namespace, locality, hostName });
    this.#followNamespace(certified, serviceKey(local.instance.namespace, local.instance.service));
    if (this.#registrations.instances().length === 0) this.#deps.servedPorts.reset();
    const isDirect =
      (local.inbound ?? local.sourceAddress) === undefined && this.#deps.identity === undefined;
    const served = (sharedPorts: readonly Port[] | undefined) =>
      openInstanceInboundPorts(local, this.#config, this.#plane, this.#deps, sharedPorts);
    const share = () => joinWorkers(local, this.#config, this.#plane, this.#deps);
    return this.#registrations.add(local, signal, share, isDirect ? undefined : served);
  }

  #followNamespace(certified: readonly ServiceKey[], service: ServiceKey): void {
    const config = inOwnNamespace(this.#config, certified, [...this.#served, service]);
    this.#served.add(service);
    if (config === this.#config) return;
    this.#config = config;
    this.#plane.reconfigure({
      config,
      routes: [],
      routeHosts: [],
      trustForwardedFor: [],
      upstreams: [],
    });
  }

  /**
   * Chooses an endpoint for one request that the program sends itself, by the service's policy.
   *
   * @param service `orders`, or `shop/orders` for another namespace.
   * @throws MeshError SERVICE_NOT_FOUND, NO_ENDPOINT or CLOSED.
   */
  async pick(service: string, options: PickOptions = {}): Promise<Pick> {
    this.#mustBeOpen("pick");
    const name = splitServiceName(service, this.#config.namespace);
    return this.#picker.pick(name.namespace, name.service, options);
  }

  /**
   * Drains and deregisters the instances of this program, waits for requests in flight, and disconnects.
   * Afterwards the mesh no longer keeps the process alive.
   *
   * @param timeoutMs limit for the drains, and again for the requests in flight; 10 s when left out. The default
   * drain takes up to 2 min while clients have an instance in cached lists.
   */
  close(timeoutMs?: number): Promise<void> {
    this.#closed ??= this.#close(timeoutMs ?? CLOSE_BUDGET_MS, timeoutMs);
    return this.#closed;
  }

  /**
   * Closes the mesh on SIGTERM or Ctrl-C; a second signal ends the process immediately.
   *
   * @param afterwards runs once the mesh is closed. Close the program's server in this callback, because it receives
   * requests until then.
   */
  closeOnSignal(afterwards: () => unknown): void {
    const stopped = this.#deps.stopSignal().then(() => this.#closeBeforeKill());
    void stopped.then(afterwards);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }

  /** Shortens the drains under pm2, because a killed process would stay registered until its lease expires. */
  async #closeBeforeKill(): Promise<void> {
    const { killTimeoutMs = Number.POSITIVE_INFINITY, clock, log } = this.#deps;
    const drainMs = Math.max(killTimeoutMs / 2, killTimeoutMs - KILL_MARGIN_MS);
    if (drainMs >= CLOSE_BUDGET_MS) return this.close();
    const cancel = clock.after(drainMs, () =>
      log.warn(
        { killTimeoutMs },
        "pm2's kill timeout cuts the drain short, so requests may fail; start pm2 with --kill-timeout 15000",
      ),
    );
    this.#closed ??= this.#close(CLOSE_BUDGET_MS, drainMs);
    await this.#closed.finally(cancel);
  }

  async #close(timeoutMs: number, drainMs: number | undefined): Promise<void> {
    await this.#registrations.close(drainMs);
    await this.#plane.deregister();
    this.#http.refuse();
    this.#closeGrpc();
    await this.#idle(timeoutMs);
    await this.#plane.stop();
    await this.#http.cut();
    await this.#deps.release?.();
  }

  async #idle(timeoutMs: number): Promise<void> {
    const { clock } = this.#deps;
    const deadlineMs = clock.nowMs() + timeoutMs;
    while (this.inFlight > 0 && clock.nowMs() < deadlineMs) {
      await pause(clock, IDLE_CHECK_MS);
    }
  }

  #mustBeOpen(what: string): void {
    if (this.#closed === undefined) return;
    throw new MeshError(
      "CLOSED",
      `the mesh is closed: ${what}() was called after close(); connect a new one with Mesh.connect()`,
    );
  }

  #connectionChanged(news: ConnectionChange): void {
    this.#news?.(news);
    const { isConnected, address, replicaId, problem } = news;
    if (isConnected) this.emit("connected", { address, replicaId });
    else this.emit("disconnected", { address, problem });
  }

  #registrationChanged(view: RegistrationView): void {
    this.#registrations.changed(view);
    this.emit("registration", view);
  }
}
