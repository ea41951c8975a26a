import type { ResourcesRevision } from "../../shared/core/resource.ts";
import type { ServiceRecord, ServiceRecordContent } from "./service-record.ts";

/**
 * How long an agent defers resources that are older than its own. A replica catches up within seconds after a
 * partition. If the replica is still behind after this time, the store may have been restored from a backup.
 */
export const ROLLBACK_DELAY_MS = 120_000;

export interface DeferredRecord {
  readonly content: ServiceRecordContent;
  readonly epoch: number;
  readonly untilMs: number;
}

/** Keeps an agent from applying older resources, such as a replaced Access, after it moves to a lagging replica. */
export class ResourceRollbackGuard<Entry extends ServiceRecord> {
  readonly #held = new Map<Entry, DeferredRecord>();
  /**
   * The epoch of the replica that sent the current resources. Older resources from the same epoch are applied, because
   * such a rollback is an operator's decision.
   */
  readonly #sources = new WeakMap<Entry, number>();

  /** @returns whether the record's resources should be applied. If so, stores their position in the entry. */
  admit(entry: Entry, content: ServiceRecordContent, epoch: number, nowMs: number): boolean {
    const untilMs = this.#held.get(entry)?.untilMs ?? nowMs + ROLLBACK_DELAY_MS;
    const isBack = isOlder(content, entry.resourcesPosition);
    if (isBack && this.#sources.get(entry) !== epoch && nowMs < untilMs) {
      this.#held.set(entry, { content, epoch, untilMs });
      return false;
    }
    this.#held.delete(entry);
    this.#sources.set(entry, epoch);
    entry.resourcesPosition = content.resourcesPosition;
    return true;
  }

  due(nowMs: number): [Entry, DeferredRecord][] {
    return [...this.#held].filter(([, { untilMs }]) => untilMs <= nowMs);
  }
}

/** A record without a store position is older only if it has no resources. Otherwise it is from an earlier release. */
function isOlder(content: ServiceRecordContent, own?: ResourcesRevision): boolean {
  const { resourcesPosition: offered, resources = [] } = content;
  if (own === undefined) return false;
  if (offered === undefined) return resources.length === 0;
  return offered.store === own.store && offered.revision < own.revision;
}
