import { ACCESS_KIND } from "../../../../identity/core/access-rules.ts";
import { hasGrpcRules } from "../../../../identity/core/grpc-methods.ts";
import { MESH_ACCESS_KIND } from "../../../../identity/core/mesh-access.ts";
import { hasGrpcFields } from "../../../../routing/core/grpc-fields.ts";
import { ROUTE_KIND } from "../../../../routing/core/route-spec.ts";
import { errorMessage } from "../../../../shared/core/mesh-error.ts";
import { splitResourceKey } from "../../../../shared/core/resource.ts";
import { checksummedBytes } from "../../../../shared/files/checksummed.ts";
import { POLICY_FILE } from "../../../../shared/files/formats.ts";
import { type FileSnapshot, JournaledFile } from "../../../../shared/files/journaled-file.ts";
import { isOutOfSpaceError } from "../../../../shared/files/storage-error.ts";
import type { Revision } from "../core/revision.ts";
import type { ResourceWriter, SavedResources } from "../resource-store.ts";
import { fileFromJson, journalEntriesOf, serializeInChunks } from "./stored-json.ts";

/** A file of resources and their latest revisions. Changes are appended to its journal. */
export class ResourceFile implements ResourceWriter {
  readonly #file: JournaledFile;

  constructor(path: string) {
    this.#file = new JournaledFile(path, POLICY_FILE);
  }

  /** @returns the problem as text when the file cannot be used, and `undefined` when it is missing. */
  read(): SavedResources | string | undefined {
    const file = this.#file.read();
    if (file.kind !== "ok") return file.kind === "missing" ? undefined : file.reason;
    try {
      return fileFromJson(file.body.toString("utf8"), file.journal?.entries ?? []);
    } catch (error) {
      return errorMessage(error);
    }
  }

  async save(content: () => SavedResources, added?: readonly Revision[]): Promise<void> {
    // Purged revisions must leave the disk, but a journal would keep them readable.
    const mayAppend = added?.every(({ clearedInTerm }) => clearedInTerm === undefined);
    if (added && mayAppend && (await this.#file.append(journalEntriesOf(added)))) return;
    await shedHistoryIfFull(content(), (kept) => this.#file.replace(snapshotOf(kept)));
  }

  close(content: () => SavedResources): Promise<void> {
    return this.#file.seal(() => snapshotOf(content()));
  }
}

function snapshotOf(content: SavedResources): FileSnapshot {
  return { chunks: serializeInChunks(content), plainVersion: () => plainVersionOf(content) };
}

/** Calls `write`, and retries without superseded revisions if the disk has no room for the replacement file. */
export async function shedHistoryIfFull(
  content: SavedResources,
  write: (content: SavedResources) => Promise<void>,
): Promise<void> {
  try {
    await write(content);
  } catch (error) {
    if (!isOutOfSpaceError(error)) throw error;
    const latest = new Map(content.revisions.map(({ key, revision }) => [key, revision]));
    const revisions = content.revisions.filter(({ key, revision }) => latest.get(key) === revision);
    await write({ ...content, revisions });
  }
}

export function encodeResourceFile(content: SavedResources): Promise<Buffer> {
  const format = { ...POLICY_FILE, version: plainVersionOf(content) };
  return checksummedBytes(format, serializeInChunks(content));
}

/** Release 0.4.0 reads version 7. It must reject a file with an access restriction that it would ignore. */
function plainVersionOf({ revisions }: SavedResources): number {
  const needsVersion8 =
    currentSpecs(revisions, MESH_ACCESS_KIND).length > 0 ||
    currentSpecs(revisions, ACCESS_KIND).some(hasGrpcRules) ||
    currentSpecs(revisions, ROUTE_KIND).some(hasGrpcFields);
  return needsVersion8 ? 8 : 7;
}

function currentSpecs(revisions: readonly Revision[], kind: string): string[] {
  const ofKind = revisions.filter(({ key }) => splitResourceKey(key).kind === kind);
  const latest = new Map(
    ofKind.toSorted((a, b) => a.revision - b.revision).map((one) => [one.key, one]),
  );
  return [...latest.values()].flatMap(({ spec }) => spec ?? []);
}
