import { z } from "zod";
import { MAX_BALANCING_CHARACTERS } from "../../../../balancing/core/balancing.ts";
import { LaterFormatError } from "../../../../shared/core/later-format.ts";
import { isName } from "../../../../shared/core/names.ts";
import { isKindName, keyOfName, splitResourceKey } from "../../../../shared/core/resource.ts";
import { withoutChangeCount } from "../core/guards.ts";
import { ResourceHistory } from "../core/resource-history.ts";
import { assignRevision, type NewRevision, POLICY_KIND, type Revision } from "../core/revision.ts";
import type { SavedResources, ValueSigner } from "../resource-store.ts";

/** A revision in a store. Fields that only a later version knows are dropped. */
const stored = z
  .object({
    kind: z.string().refine(isKindName).default(POLICY_KIND),
    namespace: z.string().refine(isName),
    service: z.string().refine(isName),
    /** A Policy's `balancing`, as releases up to 0.4.0 wrote it. `null` if no balancing is set. */
    policy: z.object({ balancing: z.string().max(MAX_BALANCING_CHARACTERS) }).nullish(),
    /** Omitted when `policy` holds the whole spec; `null` for a deletion. */
    spec: z.record(z.string(), z.unknown()).nullish(),
    changedAtMs: z.number(),
    changedBy: z.string().max(256),
    changeId: z.string().max(128),
    /** Term of the leader that removed the earlier revisions. */
    clearedInTerm: z.number().int().positive().optional(),
  })
  .refine(({ policy, spec }) => policy !== undefined || spec !== undefined);

/** The format version of a revision in JetStream. Release 0.1 neither writes nor reads `version`. */
const VALUE_VERSION = 1;

const versioned = z.object({
  version: z.number().int().positive().default(1),
  mac: z.string().optional(),
});

const revisionList = z.array(stored.safeExtend({ revision: z.number().int().positive() }));

const file = z.object({ createdMs: z.number().int().nonnegative(), revisions: revisionList });

const journalEntry = z.object({ revisions: revisionList });

/** A chunk takes a few milliseconds to serialize. The event loop runs while each chunk is written. */
const CHUNK_CHARACTERS = 256 * 1024;

export function* serializeInChunks({ identity, revisions }: SavedResources): Generator<Buffer> {
  let text = `{"createdMs":${identity},"revisions":[`;
  for (const [index, one] of revisions.entries()) {
    text += (index === 0 ? "" : ",") + numberedJson(one);
    if (text.length < CHUNK_CHARACTERS) continue;
    yield Buffer.from(text);
    text = "";
  }
  yield Buffer.from(`${text}]}`);
}

/** The spec is JSON already. Parsing it only to encode it again would take most of a snapshot's time. */
function numberedJson(one: Revision): string {
  const { spec: _, ...fields } = toStored({ ...one, spec: undefined });
  const json = JSON.stringify({ revision: one.revision, ...fields });
  return `${json.slice(0, -1)},"spec":${one.spec ?? "null"}}`;
}

/** Encodes changes for the journal of a resource file, about one chunk per entry. */
export function* journalEntriesOf(
  added: readonly Revision[],
): Generator<z.input<typeof journalEntry>> {
  let revisions: z.input<typeof revisionList> = [];
  let characters = 0;
  for (const one of added) {
    revisions.push({ revision: one.revision, ...toStored(one) });
    characters += one.spec?.length ?? 0;
    if (characters < CHUNK_CHARACTERS) continue;
    yield { revisions };
    [revisions, characters] = [[], 0];
  }
  if (revisions.length > 0) yield { revisions };
}

/** @throws Error if the text and the entries of its journal are not a valid resource file. */
export function fileFromJson(text: string, journal: readonly unknown[]): SavedResources {
  const { createdMs: identity, revisions } = file.parse(JSON.parse(text));
  const numbered = (list: z.output<typeof revisionList>): Revision[] =>
    list.map((one) => assignRevision(fromStored(one), one.revision, identity));
  if (journal.length === 0) return { identity, revisions: numbered(revisions) };
  const history = new ResourceHistory(numbered(revisions));
  for (const entry of journal)
    for (const revision of numbered(journalEntry.parse(entry).revisions)) history.record(revision);
  return { identity, revisions: history.revisions() };
}

/** A parsed revision. Only a deletion may be unsigned, because `nats kv del` produces no signature. */
export type ParsedRevision = NewRevision & { readonly isUnsigned?: true };

/** Serializes a revision for a shared store, which assigns the revision number. */
export function revisionToJson(revision: NewRevision, signer?: ValueSigner): string {
  const value = { version: VALUE_VERSION, ...toStored(revision) };
  // Sign the revision in the form in which readers will parse it.
  return JSON.stringify({ ...value, mac: signer?.sign(fromStored(stored.parse(value))) });
}

/**
 * @param where names the value in messages
 * @throws LaterFormatError for a newer format, or Error for invalid text.
 */
export function revisionFromJson(
  text: string,
  where: string,
  signer?: ValueSigner,
): ParsedRevision {
  const value: unknown = JSON.parse(text);
  const { version, mac } = versioned.parse(value);
  if (version > VALUE_VERSION) {
    const remedy = "remove it with `nats kv purge` and apply it again";
    throw new LaterFormatError(where, version, VALUE_VERSION, remedy);
  }
  const revision = fromStored(stored.parse(value));
  if (signer?.accepts(revision, mac) !== false) return revision;
  if (revision.spec !== undefined) throw new Error("no replica has signed it");
  return { ...revision, changeId: withoutChangeCount(revision.changeId), isUnsigned: true };
}

function toStored(revision: NewRevision): z.input<typeof stored> {
  const { changedAtMs, changedBy, changeId, clearedInTerm } = revision;
  const { kind, namespace, name: service } = splitResourceKey(revision.key);
  const spec = JSON.parse(revision.spec ?? "null") as Record<string, unknown> | null;
  return { kind, namespace, service, spec, changedAtMs, changedBy, changeId, clearedInTerm };
}

function fromStored(one: z.output<typeof stored>): NewRevision {
  const { kind, namespace, service: name, changedAtMs, changedBy, changeId, clearedInTerm } = one;
  const spec = one.spec ?? one.policy;
  return {
    key: keyOfName({ kind, namespace, name }),
    spec: spec ? JSON.stringify(spec) : undefined,
    changedAtMs,
    changedBy,
    changeId,
    ...(clearedInTerm !== undefined && { clearedInTerm }),
  };
}
