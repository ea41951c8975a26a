import type { TrafficCounters } from "../../../core/tap/traffic-counters.ts";
import type { RequestTap } from "../../../data-plane/telemetry/request-tap.ts";
import type { OpenUplink } from "../../../data-plane/uplink.ts";
import type { AdminRoutes, PlainRoutes } from "../../../ports/admin-http.ts";
import type { Clock } from "../../../ports/clock.ts";
import type { Issued } from "../../../ports/gateway.ts";
import type { Log } from "../../../ports/log.ts";
import type { MeshIdentity } from "../../../ports/mesh-identity.ts";
import type { TappedWorkers } from "../admin/tap-answers.ts";
import type { AgentConfig } from "../config.ts";
import { MergedPages } from "./merged-pages.ts";
import type { Credentials, StartWorker } from "./ports/messages.ts";
import type { WorkerSettings } from "./settings.ts";
import { SharedWatch } from "./shared-watch.ts";
import { WorkerPool } from "./worker-pool.ts";

export interface WorkersOptions extends Omit<WorkerSettings, "config"> {
  readonly startWorker: StartWorker<WorkerSettings>;
  readonly identity: MeshIdentity | undefined;
  readonly clock: Clock;
  readonly log: Log;
}

/** The primary's side of `--workers`. README.md has the design. */
export class Workers implements TappedWorkers {
  readonly #options: WorkersOptions;
  readonly #watch = new SharedWatch();
  #pages: MergedPages<WorkerSettings> | undefined;
  #pool: WorkerPool<WorkerSettings> | undefined;
  #settings: () => WorkerSettings = () => {
    throw new Error("the workers have not started");
  };

  readonly openUplink: OpenUplink = this.#watch.open;

  constructor(options: WorkersOptions) {
    this.#options = options;
  }

  pages(own: PlainRoutes, tap: RequestTap): AdminRoutes {
    this.#pages = new MergedPages(tap);
    return this.#pages.routes(own, () => this.#pool);
  }

  openTap(service: string): void {
    this.#pool?.broadcast({ type: "tap", service });
  }

  async counters(own: () => TrafficCounters): Promise<TrafficCounters> {
    return (await this.#pages?.counters(this.#pool, own)) ?? own();
  }

  /** @param config gives the settings in force, with the ports as bound. @throws MeshError */
  async start(config: () => AgentConfig, issued?: () => Issued | undefined): Promise<void> {
    const { softwareVersion, hasCommand, identity } = this.#options;
    this.#settings = () => ({ config: config(), softwareVersion, hasCommand });
    const pool = new WorkerPool<WorkerSettings>({
      ...this.#options,
      count: config().workers - 1,
      watch: this.#watch,
      greeting: () => ({
        type: "start",
        settings: this.#settings(),
        credentials: identity && credentialsOf(identity),
        issued: issued?.(),
      }),
      received: (worker, message) => this.#pages?.received(worker, message),
    });
    this.#pool = pool;
    identity?.onChange(() =>
      pool.broadcast({ type: "credentials", credentials: credentialsOf(identity) }),
    );
    await pool.start();
  }

  serve(issued: Issued): void {
    this.#pool?.broadcast({ type: "issued", issued });
  }

  reload(): void {
    this.#pool?.broadcast({ type: "reload", settings: this.#settings() });
  }

  async stop(): Promise<void> {
    await this.#pool?.stop();
  }
}

function credentialsOf(identity: MeshIdentity): Credentials {
  return { svids: identity.svids(), trust: identity.trust() };
}
