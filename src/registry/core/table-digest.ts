import { hash32, mix32, SequenceHash } from "../../shared/core/hash.ts";
import type { InstanceId, ServiceKey } from "../../shared/core/names.ts";
import type { InstanceState, ProcessState } from "./instance-state.ts";

/** A compromise: all checksums fit into one small message, and each bucket still holds few instances. */
export const BUCKET_COUNT = 1_024;

const hash = new SequenceHash();

/**
 * A 64-bit checksum per bucket of instances. Equal checksums at two replicas mean equal states. Updated with each
 * change, so comparing two tables reads no instances.
 */
export class TableDigest {
  readonly sums = new Int32Array(2 * BUCKET_COUNT);

  /** Adds an instance's newest process to the digest, or removes it if it was added before (XOR). */
  toggle(service: ServiceKey, id: InstanceId, newest: ProcessState | undefined): void {
    if (newest !== undefined) this.#toggle(bucketOf(service, id), id, newest);
  }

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
}

export function isBucketEqual(bucket: number, one: Int32Array, other: Int32Array): boolean {
  return one[2 * bucket] === other[2 * bucket] && one[2 * bucket + 1] === other[2 * bucket + 1];
}

/** Returns 53 bits of what the state adds to its bucket's checksum. */
export function versionHashOf(id: InstanceId, [newest]: InstanceState): number {
  if (newest === undefined) return 0;
  addVersion(id, newest);
  return (hash.high >>> 11) * 2 ** 32 + (hash.low >>> 0);
}

/** The result is the same on every replica. */
export function bucketOf(service: ServiceKey, id: InstanceId): number {
  return mix32(hash32(service) ^ hash32(id)) & (BUCKET_COUNT - 1);
}

/** Hashes the version fields of a state. An attachment's content is determined by its owner and revision. */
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

function addWhole(value: number): void {
  hash.number(Math.floor(value / 2 ** 32));
  hash.number(value >>> 0);
}
