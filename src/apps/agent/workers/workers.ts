import type { MeshIdentity } from "../../../identity/mesh-identity.ts";
import type { AcmeCertificateState } from "../../../proxy/gateway.ts";
import type { UplinkFactory } from "../../../proxy/uplink.ts";
import type { AdminRoutes } from "../../../shared/http/admin-http.ts";
import type { Log } from "../../../shared/log/log.ts";
import type { Clock } from "../../../shared/timing/clock.ts";
import type { TrafficCounters } from "../../../telemetry/core/tap/traffic-counters.ts";
import type { WorkerTapSource } from "../admin/tap-answers.ts";
import type { MeshProxy } from "../runtime/mesh-proxy.ts";
import { PermitLedger, type PermitNoticeSender } from "./core/permit-ledger.ts";
import { MergedAdminPages } from "./merged-pages.ts";
import type { WorkerCredentials, WorkerFactory } from "./messages.ts";
import { ProcessPermits } from "./process-permits.ts";
import type { AppliedProxyPlan, WorkerSettings } from "./settings.ts";
import { SharedWatch } from "./shared-watch.ts";
import { WorkerPool } from "./worker-pool.ts";

export interface WorkersOptions extends Omit<WorkerSettings, keyof AppliedProxyPlan> {
  readonly startWorker: WorkerFactory<WorkerSettings>;
  readonly identity: MeshIdentity | undefined;
  readonly clock: Clock;
  readonly log: Log;
}

/** Manages the worker processes of `--workers` from the primary process. See README.md. */
export class Workers implements WorkerTapSource {
  readonly #options: WorkersOptions;
  readonly #watch = new SharedWatch();
  #pages: MergedAdminPages<WorkerSettings> | undefined;
  #pool: WorkerPool<WorkerSettings> | undefined;
  #committed: AppliedProxyPlan | undefined;
  #issued: AcmeCertificateState | undefined;
  #stopFollowing: (() => void) | undefined;

  readonly #ledger = new PermitLedger();
  readonly #notifyPrimary: PermitNoticeSender = (notice) =>
    queueMicrotask(() => this.permits.received(notice));

  readonly openUplink: UplinkFactory = this.#watch.open;
  /** The connection permits of the primary itself. */
  readonly permits: ProcessPermits = new ProcessPermits((request) =>
    this.#ledger.received(this.#notifyPrimary, request),
  );

  constructor(options: WorkersOptions) {
    this.#options = options;
  }

  pages(proxy: MeshProxy): AdminRoutes {
    this.#pages = new MergedAdminPages(proxy, () => this.#pool);
    return this.#pages.routes();
  }

  openTap(service: string): void {
    this.#pool?.broadcast({ type: "tap", service });
  }

  counters(own: () => Promise<TrafficCounters>): Promise<TrafficCounters> {
    return this.#pages?.counters(own) ?? own();
  }

  /** Resolves when all workers have opened their ports. @throws MeshError */
  async start(first: AppliedProxyPlan): Promise<void> {
    const { identity } = this.#options;
    const pool = new WorkerPool<WorkerSettings>({
      ...this.#options,
      count: first.plan.config.workers - 1,
      watch: this.#watch,
      greeting: () => ({
        type: "start",
        settings: this.#settingsOf(this.#committed ?? first),
        credentials: identity && credentialsOf(identity),
        issued: this.#issued,
      }),
      received: (worker, message) => {
        this.#pages?.received(worker, message);
        if (message === undefined) this.#ledger.ended(worker.send);
        else if (message.type === "want-permit" || message.type === "return-permit")
          this.#ledger.received(worker.send, message);
      },
    });
    this.#pool = pool;
    this.#stopFollowing = identity?.onChange(() =>
      pool.broadcast({ type: "credentials", credentials: credentialsOf(identity) }),
    );
    await pool.start();
  }

  /** Gives the certificates and challenges of ACME to all current and future workers. */
  serve(issued: AcmeCertificateState): void {
    this.#issued = issued;
    this.#pool?.broadcast({ type: "issued", issued });
  }

  /** Resolves when all workers have applied the plan. */
  async reload(committed: AppliedProxyPlan): Promise<void> {
    this.#committed = committed;
    this.#pool?.broadcast({ type: "reload", settings: this.#settingsOf(committed) });
    await this.#pool?.ask("reloaded");
  }

  async stop(): Promise<void> {
    this.#stopFollowing?.();
    await this.#pool?.stop();
  }

  #settingsOf(committed: AppliedProxyPlan): WorkerSettings {
    const { softwareVersion, traits } = this.#options;
    return { ...committed, softwareVersion, traits };
  }
}

function credentialsOf(identity: MeshIdentity): WorkerCredentials {
  return { svids: identity.svids(), trust: identity.trust() };
}
