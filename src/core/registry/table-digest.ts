import { hash32, mix32, SequenceHash } from "../model/hash.ts";
import type { InstanceId, ServiceKey } from "../model/names.ts";
import type { ProcessState } from "./instance-state.ts";

/** Few enough that all sums fit into one small message, enough that one bucket is small. */
export const BUCKET_COUNT = 1_024;

const hash = new SequenceHash();

/**
 * Two numbers for each bucket of instances: equal ones mean equal states, at any two replicas. Kept up to date with
 * each change, so that comparing two tables reads none of their instances.
 */
export class TableDigest {
  readonly sums = new Int32Array(2 * BUCKET_COUNT);

  /** Adds the newest process of an instance, or takes it away again. */
  toggle(service: ServiceKey, id: InstanceId, newest: ProcessState | undefined): void {
    if (newest !== undefined) this.#toggle(bucketOf(service, id), id, newest);
  }

  /** The newest process of an instance has a later state. */
  replace(service: ServiceKey, id: InstanceId, former: ProcessState, later: ProcessState): void {
    const bucket = bucketOf(service, id);
    this.#toggle(bucket, id, former);
    this.#toggle(bucket, id, later);
  }

  #toggle(bucket: number, id: InstanceId, newest: ProcessState): void {
    addVersion(id, newest);
    this.sums[2 * bucket] = (this.sums[2 * bucket] ?? 0) ^ hash.high;
    this.sums[2 * bucket + 1] = (this.sums[2 * bucket + 1] ?? 0) ^ hash.low;
  }

  /** Whether a bucket is another one at the replica that has these sums. */
  differs(bucket: number, theirs: Int32Array): boolean {
    const { sums } = this;
    return (
      sums[2 * bucket] !== theirs[2 * bucket] || sums[2 * bucket + 1] !== theirs[2 * bucket + 1]
    );
  }
}

/** The same on every replica. */
export function bucketOf(service: ServiceKey, id: InstanceId): number {
  return mix32(hash32(service) ^ hash32(id)) & (BUCKET_COUNT - 1);
}

/** Hashes what tells two states apart; the content of an attachment follows from its owner's revision. */
function addVersion(id: InstanceId, newest: ProcessState): void {
  const { registrationId, firstHlc, attachment, decision, end } = newest;
  hash.start();
  hash.text(id);
  hash.text(registrationId);
  addWhole(firstHlc);
  addWhole(attachment?.instance.generation ?? 0);
  hash.number(attachment?.adoption ?? 0);
  hash.text(attachment?.owner.replicaId ?? "");
  addWhole(attachment?.owner.epoch ?? 0);
  hash.number(attachment?.revision ?? 0);
  hash.number(2 * decision.revision + Number(decision.isDraining));
  addWhole(end?.generation ?? 0);
  hash.number(end?.adoption ?? 0);
  hash.finish();
}

/** Both halves: the hash takes 32 bits at a time. */
function addWhole(value: number): void {
  hash.number(Math.floor(value / 2 ** 32));
  hash.number(value >>> 0);
}
