import type { ServiceView } from "../../../discovery/core/service-view.ts";
import type { Discovery } from "../../../discovery/discovery.ts";
import { reversibleRemoval, ServiceCopies } from "../../../discovery/service-copies.ts";
import { compiledRulesOf } from "../../../discovery/view-rules.ts";
import {
  WatchSessions,
  type WatchSessionsOptions,
} from "../../../discovery/watch/watch-sessions.ts";
import type {
  WatchHello,
  WatchService,
  WatchSession,
  WatchSink,
} from "../../../discovery/watch-service.ts";
import { enforcedRules } from "../../../identity/core/region-access.ts";
import { NO_LOCALITY } from "../../../shared/core/instance.ts";
import { MeshError } from "../../../shared/core/mesh-error.ts";
import type { ServiceKey } from "../../../shared/core/names.ts";
import type { Principal } from "../../../shared/listener/authorizer.ts";
import { exportRecordOf, isExported, regionRecord } from "./core/derived-records.ts";
import { exportedEndpoints, isExportable } from "./core/exported-endpoints.ts";
import type { RegionSpec } from "./core/region-spec.ts";

/** An importer notices a silent region after 2.5 intervals. */
const HEARTBEAT_INTERVAL_MS = 2_000;

/** A region has at most 16 replicas. The rest is for broken streams that have not timed out yet. */
const MAX_STREAMS = 128;

export type ExportStreamOptions = Pick<
  WatchSessionsOptions,
  "replicaId" | "clock" | "encoder" | "turnover" | "whenCaughtUp"
>;

/** Serves one region from its own copy of the exported services, so that its streams cannot reach any other service. */
export class RegionExport implements WatchService {
  readonly replicaId: string;
  readonly epoch: number;
  readonly heartbeatIntervalMs = HEARTBEAT_INTERVAL_MS;
  /** An importer dials only its configured addresses. */
  readonly peers = (): never[] => [];
  readonly #name: string;
  readonly #source: Discovery;
  readonly #copies: ServiceCopies;
  readonly #sessions: WatchSessions;
  /** The version of each exported service's local record when it was last copied. */
  readonly #recordVersions = new Map<ServiceKey, number>();
  #spec: RegionSpec = {};

  constructor(name: string, epoch: number, source: Discovery, options: ExportStreamOptions) {
    const { replicaId, clock, encoder, turnover, whenCaughtUp } = options;
    this.replicaId = replicaId;
    this.epoch = epoch;
    this.#name = name;
    this.#source = source;
    this.#copies = new ServiceCopies(clock, epoch, source);
    this.#copies.inheritWith((key) => ({
      list: [
        regionRecord("Export", {
          ...exportRecordOf(new Map([[name, this.#spec]]), key),
          access: enforcedRules(source.find(key)?.resources),
        }),
      ],
      position: undefined,
    }));
    this.#sessions = new WatchSessions({
      ...{ replicaId, clock, encoder, turnover },
      discovery: this.#copies,
      peers: this.peers,
      heartbeatIntervalMs: HEARTBEAT_INTERVAL_MS,
      silentMsOf: () => 0,
      whenCaughtUp:
        whenCaughtUp && ((...wanted) => whenCaughtUp(...wanted).finally(() => source.commit())),
    });
  }

  /** The stream is always an observer, because drains must never wait for another region. */
  open(
    { peer }: Principal,
    { seen = [] }: Omit<WatchHello, "peer">,
    sink: WatchSink,
  ): WatchSession {
    if (this.#sessions.size >= MAX_STREAMS) {
      const message = `the region ${this.#name} already has ${MAX_STREAMS} streams at this replica`;
      throw new MeshError("LIMIT_REACHED", message, { retryAfterMs: 2_000 });
    }
    const agentId = `region:${this.#name}`;
    const hello = { agentId, isDataPlane: false, locality: NO_LOCALITY, softwareVersion: "" };
    return this.#sessions.open({ ...hello, peer, seen }, sink);
  }

  canServe(key: ServiceKey): boolean {
    this.#source.commit();
    const endpoints = this.#source.knowledge.canDenyExistence
      ? this.#copies.find(key)?.endpoints()
      : undefined;
    return endpoints?.some(({ state, weight }) => state === "healthy" && weight > 0) === true;
  }

  configure(spec: RegionSpec): void {
    this.#spec = spec;
    this.#recordVersions.clear();
    for (const view of this.#source.views()) this.changed(view, view.version);
  }

  /** Copies a new version of a local service. @returns whether the region watches the service */
  changed(view: ServiceView, before: number): boolean {
    const { key, serviceVersion } = view;
    // A service that is listed only for its failover would export an imported name, and keep it alive in both regions.
    if (!this.#source.isOwn(view) || !isExported(this.#spec, key)) {
      this.#recordVersions.delete(key);
      this.#copies.delete(key);
      return false;
    }
    const hasNewRecord = this.#recordVersions.get(key) !== serviceVersion;
    this.#recordVersions.set(key, serviceVersion);
    if (hasNewRecord) this.#copies.declare(key, view.defaults);
    const { rules } = compiledRulesOf(view);
    const { upserts, removals } = view.delta(before, true);
    // Under a split, one change can alter the weights of all endpoints.
    if (hasNewRecord || rules !== undefined || !view.canDeltaFrom(before))
      this.#copies.replace(key, exportedEndpoints(view.endpoints(), rules), removals);
    else {
      const withdrawn = upserts.filter((one) => !isExportable(one)).map(reversibleRemoval);
      this.#copies.update(key, upserts.filter(isExportable), [...removals, ...withdrawn]);
    }
    return this.#sessions.size > 0;
  }

  completed(): void {
    this.#sessions.completed();
  }

  stop(): void {
    this.#sessions.end();
    this.#copies.stop();
  }
}
