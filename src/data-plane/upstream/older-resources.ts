import type { ResourcesPosition } from "../../core/resources/resource.ts";
import type { RecordContent, ServiceRecord } from "./service-record.ts";

/**
 * A replica catches up with JetStream within seconds after a partition. One that has not done so by then may be right:
 * the store was restored from a backup.
 */
export const HOLD_MS = 120_000;

/** A record whose resources are not in force yet. */
export interface HeldRecord {
  readonly content: RecordContent;
  readonly epoch: number;
  readonly untilMs: number;
}

/** Keeps an agent that moves to a replica which lags from undoing a change, such as a new Access. */
export class OlderResources<Entry extends ServiceRecord> {
  readonly #held = new Map<Entry, HeldRecord>();
  /** The run of the replica whose resources are in force. If it goes back itself, an operator has told it to. */
  readonly #sources = new WeakMap<Entry, number>();

  /** @returns whether the entry takes the record's resources, and their position */
  admit(entry: Entry, content: RecordContent, epoch: number, nowMs: number): boolean {
    const untilMs = this.#held.get(entry)?.untilMs ?? nowMs + HOLD_MS;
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

  /** The records that `admit` would now let in. */
  due(nowMs: number): [Entry, HeldRecord][] {
    return [...this.#held].filter(([, { untilMs }]) => untilMs <= nowMs);
  }
}

/** Without a position, the replica has never had a resource of the service; or it has some, and is of an earlier release. */
function isOlder(content: RecordContent, own?: ResourcesPosition): boolean {
  const { resourcesPosition: offered, resources = [] } = content;
  if (own === undefined) return false;
  if (offered === undefined) return resources.length === 0;
  return offered.store === own.store && offered.revision < own.revision;
}
