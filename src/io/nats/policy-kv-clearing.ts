import type { PolicyBook } from "../../apps/control-plane/resources/core/resource-history.ts";
import type { PolicyBucket } from "../../apps/control-plane/resources/io/nats-bucket.ts";
import { etagOf, type PolicyRevision } from "../../core/policies/service-policy.ts";
import type { PolicyClearing } from "../../ports/policy-clearing.ts";

/** Lets the leader clear policies in JetStream: it replaces a history by its latest revision, with the term. */
export function policyClearing(of: {
  readonly book: PolicyBook;
  /** The bucket, after a check that it is not behind this replica. @throws MeshError STORAGE_FAILED */
  verified(): Promise<PolicyBucket>;
  learned(revision: PolicyRevision): void;
}): PolicyClearing {
  const { book } = of;
  return {
    latest: () => book.latest(),
    async clear({ etag: _, ...over }, term) {
      const bucket = await of.verified();
      // A revision from a later leader arrived, so this replica does not lead any more.
      if (term < book.highestTerm) return false;
      const cleared = { ...over, changeId: "", clearedInTerm: term };
      const revision = await bucket.putAlone(cleared, over.revision);
      if (revision === undefined) return false;
      of.learned({ ...cleared, revision, etag: etagOf(bucket.createdMs, revision) });
      return true;
    },
  };
}
