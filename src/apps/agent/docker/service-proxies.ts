import type { Socket } from "node:net";
import type { LeaseIdentifier } from "../../../client/attach-source.ts";
import type { RegisteredInstance } from "../../../client/instance-report.ts";
import type { RegistrationView } from "../../../client/local-registration.ts";
import type { PortBlocker } from "../../../proxy/direct-access.ts";
import type { InboundInstance } from "../../../proxy/inbound-address.ts";
import { ProxyListener } from "../../../proxy/relay/proxy-listener.ts";
import type { OpenRequest } from "../../../proxy/request/inbound-request.ts";
import type { UpstreamService } from "../../../proxy/upstream/upstream-service.ts";
import type { CallDestination } from "../../../routing/core/port-choice.ts";
import type { ApplicationExit } from "../../../shared/core/application-exit.ts";
import { MeshError } from "../../../shared/core/mesh-error.ts";
import { type ServiceKey, splitServiceKey } from "../../../shared/core/names.ts";
import { CleanupStack } from "../../../shared/process/cleanup-stack.ts";
import { MAX_PROGRAMS, type ProgramConfig } from "../machine/config.ts";
import { openProgram } from "../machine/open-program.ts";
import type { ProgramSummary } from "../machine/pages.ts";
import type { OpenedProgram } from "../machine/programs.ts";
import { ChangeQueue } from "../runtime/change-queue.ts";
import { IDLE_GRACE_MS } from "../runtime/listener-set.ts";
import type { ProcessRuntime } from "../runtime/open-runtime.ts";

/** How long a proxy outlives its last container, so that a replacement finds the endpoints and counters in place. */
const LINGER_MS = 60_000;

interface DockerRuntime extends ProcessRuntime {
  readonly portBlocker: PortBlocker;
}

/** The proxy that the containers of one service share. Its changes never wait for a drain or for another service. */
export class ServiceProxy implements ProgramSummary {
  config: ProgramConfig;
  running: OpenedProgram | undefined;
  problem: unknown = "it is starting";
  readonly #runtime: DockerRuntime;
  readonly #onWaiting: () => void;
  readonly #changes = new ChangeQueue();
  readonly #instances = new Map<string, InboundInstance>();
  readonly #pausedKeys = new Set<string>();
  #cleanup = new CleanupStack();
  #opened: Promise<void> | undefined;
  #calls: ProxyListener | undefined;

  constructor(config: ProgramConfig, runtime: DockerRuntime, onWaiting: () => void) {
    this.#onWaiting = onWaiting;
    this.config = config;
    this.#runtime = runtime;
  }

  /** Starts the proxy, unless it is running. @throws MeshError, after which the next call tries again */
  open(): Promise<void> {
    this.#opened ??= this.#start().catch(async (error: unknown) => {
      await this.#cleanup.close().catch(() => undefined);
      [this.problem, this.#opened, this.#cleanup] = [error, undefined, new CleanupStack()];
      throw error;
    });
    return this.#opened;
  }

  /** Serves a connection that one of the service's containers has opened to `host`. */
  serve(
    socket: Socket,
    host: string,
    refused: (why: string) => void,
    limits: () => CallDestination,
  ): void {
    const handler = this.running?.application.proxy.plane.path.forConnection(host, limits);
    if (this.#calls === undefined) socket.destroy();
    else this.#calls.adopt(socket, host, refused, handler);
  }

  leases(): LeaseIdentifier[] {
    const { program } = this.config;
    return (this.running?.application.proxy.plane.instances() ?? []).map(
      ({ key, registrationId }) => ({
        ...splitServiceKey(program),
        instanceId: key.slice(program.length + 1),
        registrationId,
      }),
    );
  }

  /** Adds or updates an instance. @throws MeshError */
  setInstance(local: InboundInstance): Promise<void> {
    return this.#changes.apply(async (change) => {
      const instances = [...new Map(this.#instances).set(local.key, local).values()];
      await this.running?.reload({ ...this.config, instances }, change);
      change.onCommit(() => this.#instances.set(local.key, local));
    });
  }

  /** Pauses or resumes an instance. While one is paused, the service's own calls pass through all pauses. */
  setPause(key: string, id: string | undefined): void {
    if (id === undefined) this.#pausedKeys.delete(key);
    else this.#pausedKeys.add(key);
    if (this.running === undefined) return;
    const { plane, instances } = this.running.application.proxy;
    plane.setPaused(this.#pausedKeys.size > 0);
    instances.setPause(key, id);
  }

  /** See `LocalInstances.setLastResort`. */
  setLastResort(local: InboundInstance, isLastResort: boolean): void {
    this.running?.application.proxy.instances.setLastResort(local, isLastResort);
  }

  openRequests(key: string): OpenRequest[] {
    return this.running?.application.proxy.instances.openRequests(key) ?? [];
  }

  /** Whether the control plane has yet to accept the latest change of an instance. */
  awaitsConfirmation(key: string): boolean {
    return this.registrationOf(key)?.status === "sent";
  }

  registrationOf(key: string): RegistrationView | undefined {
    return this.running?.application.proxy.plane.instances().find((view) => view.key === key);
  }

  reportExit(exit: ApplicationExit, instance: RegisteredInstance): void {
    this.running?.application.proxy.plane.reportExit(exit, [instance]);
  }

  /** Drains and deregisters an instance. See `LocalInstances.withdraw`. */
  async withdraw(
    key: string,
    drainMs: number,
    exited: AbortSignal,
    linger: () => Promise<void>,
  ): Promise<void> {
    let withdrawn: Promise<void> | undefined;
    await this.#changes.apply(() => {
      this.#instances.delete(key);
      withdrawn = this.running?.application.proxy.instances.withdraw(key, drainMs, exited, linger);
    });
    await withdrawn;
  }

  /** @throws MeshError; the previous settings then stay in effect */
  reload(config: ProgramConfig): Promise<void> {
    return this.#changes.apply(async (change) => {
      await this.running?.reload({ ...config, instances: [...this.#instances.values()] }, change);
      change.onCommit(() => {
        this.config = config;
      });
    });
  }

  async close(): Promise<void> {
    await this.#changes.close();
    await this.#opened?.catch(() => undefined);
    await this.#cleanup.close();
  }

  #start(): Promise<void> {
    return this.#changes.apply(
      async (change) => {
        const program = await openProgram(this.config, this.#runtime, this.#cleanup, {
          traits: { routesByConnection: true },
          portBlocker: this.#runtime.portBlocker,
        });
        const { proxy, pools } = program.application;
        proxy.plane.table.onWaiting = this.#onWaiting;
        await program.application.start(change);
        const calls = new ProxyListener({
          handler: proxy.plane.path,
          pools,
          admission: this.#runtime.admission,
        });
        this.#cleanup.defer(() => {
          this.#calls = undefined;
          return Promise.all([
            calls.stop(this.config.closeTimeout, IDLE_GRACE_MS),
            proxy.closeListeners(),
          ]);
        });
        change.onCommit(() => {
          [this.running, this.#calls] = [program, calls];
        });
      },
      { takeOver: false },
    );
  }
}

/** Keeps one proxy for each service that has containers on this host. */
export class ServiceProxies {
  /** Called when requests begin to wait in any proxy. */
  onWaiting: (() => void) | undefined;
  readonly #configOf: (service: ServiceKey) => ProgramConfig;
  readonly #runtime: DockerRuntime;
  readonly #proxies = new Map<ServiceKey, ServiceProxy>();
  readonly #unusedSinceMs = new Map<ServiceKey, number>();

  constructor(configOf: (service: ServiceKey) => ProgramConfig, runtime: DockerRuntime) {
    this.#configOf = configOf;
    this.#runtime = runtime;
  }

  get all(): ServiceProxy[] {
    return [...this.#proxies.values()];
  }

  /** Returns the services that the containers of a service have called. */
  calledBy(service: ServiceKey): UpstreamService[] {
    const table = this.#proxies.get(service)?.running?.application.proxy.plane.table;
    return [...(table?.upstreams() ?? [])].filter(
      ({ stats, waiting }) => stats.begun + waiting.size > 0,
    );
  }

  /** Maps each service to the services that it has called. `undefined` stands for containers without a service. */
  callGraph(services: Iterable<ServiceKey | undefined>): Map<ServiceKey | undefined, ServiceKey[]> {
    return new Map(
      Array.from(services, (one) => [one, one ? this.calledBy(one).map(({ key }) => key) : []]),
    );
  }

  /** Returns a service's running proxy. @throws MeshError */
  async open(service: ServiceKey): Promise<ServiceProxy> {
    if (!this.#proxies.has(service) && this.#proxies.size >= MAX_PROGRAMS)
      throw new MeshError(
        "LIMIT_REACHED",
        `an agent serves at most ${MAX_PROGRAMS} services; move ${service} to another host`,
      );
    const proxy =
      this.#proxies.get(service) ??
      new ServiceProxy(this.#configOf(service), this.#runtime, () => this.onWaiting?.());
    this.#proxies.set(service, proxy);
    this.#unusedSinceMs.delete(service);
    await proxy.open();
    return proxy;
  }

  async closeUnused(used: ReadonlySet<ServiceKey>, nowMs: number): Promise<void> {
    const closing: Promise<void>[] = [];
    for (const [service, proxy] of this.#proxies) {
      if (used.has(service)) continue;
      const sinceMs = this.#unusedSinceMs.get(service) ?? nowMs;
      this.#unusedSinceMs.set(service, sinceMs);
      if (nowMs - sinceMs < LINGER_MS) continue;
      this.#proxies.delete(service);
      this.#unusedSinceMs.delete(service);
      closing.push(proxy.close());
    }
    await Promise.all(closing);
  }

  async close(): Promise<void> {
    await Promise.all(this.all.map((proxy) => proxy.close()));
  }
}
