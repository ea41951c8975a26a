import { type ServiceKey, serviceKey } from "../../../shared/core/names.ts";
import type { OutboundTraffic, RequestCount } from "../traffic-report.ts";
import {
  type AttemptEvidence,
  type AttemptRecord,
  attemptSamples,
  isBadSample,
  newAttemptRecord,
} from "./attempt-evidence.ts";
import { admitRow, type RowLimits } from "./evidence-rows.ts";

/** The number of instances in the whole mesh whose attempts are counted by calling machine. */
const MAX_WATCHED_INSTANCES = 48;

/** A review keeps this many, so that background noise cannot take the room of a new suspect. */
const KEPT_INSTANCES = 36;

/** The weight that one bad attempt has after a minute and a half. */
const MIN_SUSPICION = 0.05;

const MACHINE_LIMITS: RowLimits = { anyRows: 4, maxRows: 8 };

/** Stands for the calling machines that have no row of their own. */
export const OTHER_MACHINES = "";

/** What the callers on one machine have seen of one instance. */
export interface PathEvidence extends AttemptEvidence {
  readonly service: string;
  readonly instance: string;
  /** The address of the calling machine, or `OTHER_MACHINES`. */
  readonly from: string;
}

interface WatchedService {
  readonly countDelayed: (row: RequestCount) => number;
  /** The rows of each watched instance, by calling machine. */
  readonly instances: Map<string, Map<string, AttemptRecord>>;
}

/**
 * Counts the attempts at a few suspect instances by the machine that they come from. An instance that fails for one
 * machine and serves the others is healthy, and the network between the two machines is not.
 */
export class MachinePaths {
  readonly #services = new Map<ServiceKey, WatchedService>();
  #count = 0;

  /** Starts to count the attempts at an instance, if there is room. */
  watch(service: ServiceKey, instance: string, countDelayed: WatchedService["countDelayed"]): void {
    if (this.#count >= MAX_WATCHED_INSTANCES) return;
    const { instances } = this.#services.getOrInsertComputed(service, () => ({
      countDelayed,
      instances: new Map(),
    }));
    if (instances.has(instance)) return;
    instances.set(instance, new Map());
    this.#count++;
  }

  /** Stops watching the instances that are no longer suspect, and the least suspect ones if room is short. */
  review(suspicionOf: (service: ServiceKey, instance: string) => number): void {
    const watched = [...this.#services].flatMap(([service, { instances }]) =>
      Array.from(instances.keys(), (id) => ({
        service,
        instances,
        id,
        suspicion: suspicionOf(service, id),
      })),
    );
    watched.sort((a, b) => b.suspicion - a.suspicion);
    for (const [place, { service, instances, id, suspicion }] of watched.entries()) {
      if (suspicion >= MIN_SUSPICION && place < KEPT_INSTANCES) continue;
      instances.delete(id);
      this.#count--;
      if (instances.size === 0) this.#services.delete(service);
    }
  }

  get isWatching(): boolean {
    return this.#count > 0;
  }

  /** @param traffic the report of one agent */
  record(traffic: OutboundTraffic, machine: string, nowMs: number): void {
    const watched = this.#services.get(serviceKey(traffic.namespace, traffic.service));
    if (watched === undefined) return;
    const endpoints = traffic.endpoints.filter(({ id }) => watched.instances.has(id));
    if (endpoints.length === 0) return;
    for (const [id, sample] of attemptSamples({ ...traffic, endpoints }, watched.countDelayed)) {
      const rows = watched.instances.get(id) ?? new Map<string, AttemptRecord>();
      const row =
        admitRow(rows, machine, isBadSample(sample), MACHINE_LIMITS, newAttemptRecord) ??
        rows.getOrInsertComputed(OTHER_MACHINES, newAttemptRecord);
      row.add(sample, nowMs);
    }
  }

  read(nowMs: number): PathEvidence[] {
    return [...this.#services].flatMap(([service, { instances }]) =>
      [...instances].flatMap(([instance, rows]) =>
        Array.from(rows, ([from, row]) => ({ service, instance, from, ...row.read(nowMs) })),
      ),
    );
  }
}
