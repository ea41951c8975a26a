import type { InstanceRecord } from "../../../registry/core/record.ts";
import type { RegistryObserver } from "../../../registry/core/registry-listener.ts";
import { addToCount } from "../../../shared/core/event-counter.ts";
import { MeshError } from "../../../shared/core/mesh-error.ts";
import { TokenBucket } from "../../../shared/core/token-bucket.ts";
import type { Quotas } from "./core/rulebook.ts";
import type { RightsSubject } from "./core/subject.ts";

/** Limits the token buckets of the request quota. An evicted bucket restarts full, which is harmless. */
const MAX_BUCKETS = 50_000;

/** A burst may use this many seconds' worth of the request quota, so that many agents can reconnect at once. */
const BURST_SECONDS = 2;

/** Tracks each identity's quota usage: instances in the whole mesh, and streams and requests at this replica. */
export class QuotaUsage implements RegistryObserver {
  readonly #owners = new Map<InstanceRecord, string>();
  readonly #instances = new Map<string, number>();
  readonly #streams = new Map<string, number>();
  readonly #buckets = new Map<string, TokenBucket>();

  upserted(record: InstanceRecord): void {
    const owner = record.instance.registeredBy;
    if (owner === this.#owners.get(record)) return;
    this.removed(record);
    if (owner === undefined) return;
    this.#owners.set(record, owner);
    addToCount(this.#instances, owner, 1);
  }

  removed(record: InstanceRecord): void {
    const owner = this.#owners.get(record);
    if (owner !== undefined) addToCount(this.#instances, owner, -1);
    this.#owners.delete(record);
  }

  instancesOf(id: string): number {
    return this.#instances.get(id) ?? 0;
  }

  streamsOf(id: string): number {
    return this.#streams.get(id) ?? 0;
  }

  countStream(id: string, change: 1 | -1): void {
    addToCount(this.#streams, id, change);
  }

  /** @returns 0 if the request may proceed, otherwise the milliseconds to wait */
  takeRequest(id: string, perSecond: number, nowMs: number): number {
    if (!Number.isFinite(perSecond)) return 0;
    let bucket = this.#buckets.get(id);
    if (bucket === undefined) {
      if (this.#buckets.size >= MAX_BUCKETS) this.#buckets.clear();
      bucket = new TokenBucket();
      this.#buckets.set(id, bucket);
    }
    return bucket.take(perSecond, BURST_SECONDS * perSecond, nowMs);
  }
}

export function quotaExceededError(
  { id, names }: RightsSubject,
  name: keyof Quotas,
  limit: number,
  retryAfterMs = 2_000,
): MeshError {
  const description = `${name}: ${limit}`;
  const message = `${id} has reached its quota of ${description}; use less, or add {for: [${names[0]}], ${name}: ${2 * limit || 1}} to the quotas of a Rights resource`;
  return new MeshError("LIMIT_REACHED", message, {
    quota: { subject: id, description },
    retryAfterMs,
  });
}
