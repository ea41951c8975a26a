import { z } from "zod";
import { MAX_BALANCING_CHARACTERS } from "../../../../core/balancing/balancing.ts";
import { LaterFormatError } from "../../../../core/model/later-format.ts";
import { serviceKey } from "../../../../core/model/names.ts";
import { etagOf, type PolicyRevision } from "../../../../core/policies/service-policy.ts";

/** A revision in a store. Fields that only a later version knows are dropped. */
const stored = z.object({
  namespace: z.string().min(1).max(63),
  service: z.string().min(1).max(63),
  /** `null` when this revision deleted the policy. */
  policy: z.object({ balancing: z.string().max(MAX_BALANCING_CHARACTERS) }).nullable(),
  changedAtMs: z.number(),
  changedBy: z.string().max(256),
  changeId: z.string().max(128),
  /** Term of the leader that removed the earlier revisions. */
  clearedInTerm: z.number().int().positive().optional(),
});

/** Of a revision in JetStream. Values of 0.1 have no `version`, and 0.1 ignores it. */
const VALUE_VERSION = 1;

const versioned = z.object({ version: z.number().int().positive().default(1) });

const book = z.object({
  createdMs: z.number().int().nonnegative(),
  revisions: z.array(stored.extend({ revision: z.number().int().positive() })),
});

type StoredRevision = z.infer<typeof stored>;

/** A whole store, for a file. */
export function bookToJson(createdMs: number, revisions: readonly PolicyRevision[]): string {
  const all = revisions.map((one) => ({ revision: one.revision, ...toStored(one) }));
  return JSON.stringify({ createdMs, revisions: all });
}

/** @throws Error for any other text. */
export function bookFromJson(text: string): {
  readonly createdMs: number;
  readonly revisions: readonly PolicyRevision[];
} {
  const { createdMs, revisions } = book.parse(JSON.parse(text));
  return {
    createdMs,
    revisions: revisions.map((one) => fromStored(one, one.revision, createdMs)),
  };
}

/** One revision for a shared store, which numbers it itself. */
export function revisionToJson(revision: Omit<PolicyRevision, "revision" | "etag">): string {
  return JSON.stringify({ version: VALUE_VERSION, ...toStored(revision) });
}

/**
 * @param where names the value in messages
 * @throws LaterFormatError, or Error for any other text.
 */
export function revisionFromJson(
  text: string,
  where: string,
  revision: number,
  storeCreatedMs: number,
): PolicyRevision {
  const value: unknown = JSON.parse(text);
  const { version } = versioned.parse(value);
  if (version > VALUE_VERSION) {
    const remedy = "remove it with `nats kv purge` and apply the policy again";
    throw new LaterFormatError(where, version, VALUE_VERSION, remedy);
  }
  return fromStored(stored.parse(value), revision, storeCreatedMs);
}

function toStored(revision: Omit<PolicyRevision, "revision" | "etag">): StoredRevision {
  const { key, policy, changedAtMs, changedBy, changeId, clearedInTerm } = revision;
  const [namespace = "", service = ""] = key.split("/");
  return {
    namespace,
    service,
    policy: policy === undefined ? null : { balancing: policy.balancing },
    changedAtMs,
    changedBy,
    changeId,
    clearedInTerm,
  };
}

function fromStored(
  { namespace, service, policy, clearedInTerm, ...by }: StoredRevision,
  revision: number,
  createdMs: number,
): PolicyRevision {
  return {
    key: serviceKey(namespace, service),
    policy: policy === null ? undefined : { namespace, service, balancing: policy.balancing },
    revision,
    changedAtMs: by.changedAtMs,
    changedBy: by.changedBy,
    changeId: by.changeId,
    ...(clearedInTerm !== undefined && { clearedInTerm }),
    etag: etagOf(createdMs, revision),
  };
}
