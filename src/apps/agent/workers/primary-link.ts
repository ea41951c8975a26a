import type { ConnectionState } from "../../../client/connection-loop.ts";
import type { EndpointsUpdate } from "../../../discovery/core/update.ts";
import type { Uplink, UplinkOptions } from "../../../proxy/uplink.ts";
import type { BackupMoveReport } from "../../../shared/core/backup-move.ts";
import { EMPTY_DIGEST } from "../../../shared/core/digest.ts";
import type { Endpoint } from "../../../shared/core/endpoint.ts";
import { type ServiceKey, serviceKey, splitServiceKey } from "../../../shared/core/names.ts";
import type { FailoverReport } from "../../../shared/core/status-report.ts";
import type { ServiceTraffic } from "../../../telemetry/core/traffic-report.ts";
import type { ServiceChange, ToPrimary } from "./messages.ts";

/**
 * Gives a worker its endpoints. Updates count as settled, because the primary has checked their versions and
 * digests.
 */
export class PrimaryLink implements Uplink {
  readonly state: ConnectionState = {
    isConnected: true,
    isRefused: false,
    address: "",
    replicaId: "",
    problem: "",
  };
  readonly lastHeardAtMs = undefined;
  readonly options: UplinkOptions;
  readonly #send: (message: ToPrimary) => void;
  readonly #endpoints = new Map<ServiceKey, Map<string, Endpoint>>();
  #hadFailovers = false;
  #hadBackupMoves = false;

  constructor(options: UplinkOptions, send: (message: ToPrimary) => void) {
    this.options = options;
    this.#send = send;
  }

  start(): void {
    for (const { key } of this.options.table.entries()) this.#send({ type: "subscribe", key });
  }

  stop(): Promise<void> {
    return Promise.resolve();
  }

  subscribe(namespace: string, service: string): void {
    this.#send({ type: "subscribe", key: serviceKey(namespace, service) });
  }

  unsubscribe(namespace: string, service: string): void {
    this.#endpoints.delete(serviceKey(namespace, service));
    this.#send({ type: "unsubscribe", key: serviceKey(namespace, service) });
  }

  becameIdle(key: ServiceKey, endpoint: Endpoint): void {
    this.#send({ type: "busy", key, sequence: 0, counts: [[endpoint, 0]] });
  }

  reportTraffic(traffic: readonly ServiceTraffic[]): void {
    this.#send({ type: "traffic", traffic });
  }

  reportDemand(): void {
    this.#send({ type: "demand", demands: this.options.limits.takeDemand(true) });
  }

  shareFailovers(reports: readonly FailoverReport[]): readonly FailoverReport[] {
    if (this.#hadFailovers || reports.length > 0) this.#send({ type: "failovers", reports });
    this.#hadFailovers = reports.length > 0;
    return [];
  }

  shareBackupMoves(reports: readonly BackupMoveReport[]): readonly BackupMoveReport[] {
    if (this.#hadBackupMoves || reports.length > 0) this.#send({ type: "backup-moves", reports });
    this.#hadBackupMoves = reports.length > 0;
    return [];
  }

  changed(change: ServiceChange): void {
    const { table } = this.options;
    const { key, sequence, record } = change;
    // Ignores a delta that was in flight during an unsubscribe, because the endpoint list that it updates is gone.
    if (table.entry(key) !== undefined && (change.isWhole || this.#endpoints.has(key))) {
      const named = { ...splitServiceKey(key), version: sequence, settled: true };
      if (record !== undefined) table.apply({ type: "service", ...named, ...record }, 0);
      table.apply({ ...named, ...this.#toUpdate(change) }, 0);
    }
    const draining = table.entry(key)?.set.draining() ?? [];
    const counts = [...draining, ...table.retiredOf(key)].map(
      (one) => [one, table.inFlightOf(key, one)] as const,
    );
    this.#send({ type: "busy", key, sequence, counts });
  }

  #toUpdate({ key, isWhole, upserts, removed, evicted, exists, restarting }: ServiceChange) {
    const known = (isWhole ? undefined : this.#endpoints.get(key)) ?? new Map<string, Endpoint>();
    this.#endpoints.set(key, known);
    const removals = evicted
      .flatMap((id) => known.get(id) ?? [])
      .map(({ id, registrationId }) => ({ id, registrationId, reason: "evicted" }) as const);
    // The reason `expired` leaves it to the primary whether the process may return.
    const others = removed
      .flatMap((id) => known.get(id) ?? [])
      .map(({ id, registrationId }) => ({ id, registrationId, reason: "expired" }) as const);
    for (const id of removed) known.delete(id);
    for (const one of upserts) known.set(one.id, one);
    const fromVersion = this.options.table.entry(key)?.set.version ?? 0;
    const isDelta = !isWhole && known.size > 0 && removals.length === 0;
    const wholeKind = known.size === 0 ? "absent" : "snapshot";
    return {
      type: "endpoints",
      kind: isDelta ? "delta" : wholeKind,
      fromVersion,
      chunk: 0,
      isLastChunk: true,
      digest: EMPTY_DIGEST,
      exists,
      removals: isDelta ? others : removals,
      restarting,
      upserts: isDelta ? upserts : [...known.values()],
    } as const satisfies Partial<EndpointsUpdate>;
  }
}
