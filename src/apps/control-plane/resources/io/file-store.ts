import { MeshError } from "../../../../shared/core/mesh-error.ts";
import { CORRUPT_FILE_PHRASE } from "../../../../shared/core/problem-phrases.ts";
import { setAsideCorruptFile } from "../../../../shared/files/checksummed.ts";
import type { Clock } from "../../../../shared/timing/clock.ts";
import { isSecurityResource } from "../core/guards.ts";
import { ResourceHistory } from "../core/resource-history.ts";
import type { Revision } from "../core/revision.ts";
import type {
  LastGoodCopy,
  ResourceStore,
  ResourceWriter,
  SavedResources,
} from "../resource-store.ts";
import { LocalStore } from "./local-store.ts";
import { ResourceFile } from "./resource-file.ts";

/**
 * Opens a single server's store, which is one file. Only the process that holds the folder's lock may write it.
 * Security resources are also kept in a second file, because their loss would admit unauthorized callers.
 * @throws MeshError STORAGE_FAILED when the file exists but cannot be used. Agents then keep their rules, whereas an
 * empty store would withdraw every Route and its guards.
 */
export function openFileStore(path: string, clock: Clock): ResourceStore {
  const file = new ResourceFile(path);
  const found = file.read();
  if (typeof found === "string") {
    const message = `${path} cannot be used: ${found}. Restore a backup with \`weir restore\`, or move the file away to start without its Routes and other resources`;
    throw new MeshError("STORAGE_FAILED", message, { isPermanent: true });
  }
  const sparePath = `${path}-guards`;
  const spareFile = new ResourceFile(sparePath);
  const spare = spareFile.read();
  const guards = typeof spare === "object" ? latestGuards(spare.revisions) : [];
  const saved = found ?? { identity: clock.wallMs(), revisions: guards };
  const problem =
    found === undefined && guards.length > 0
      ? `${path} is missing; Access, BackendTls and Rights were read from ${sparePath}, and other resources must be applied again`
      : "";
  const isSpareCurrent = etagsOf(guards) === etagsOf(latestGuards(saved.revisions));
  return new LocalStore({
    clock,
    saved,
    state: { kind: "file", where: path, isWritable: true, problem, note: "" },
    writer: withSpare(file, spareFile, isSpareCurrent ? undefined : saved),
  });
}

/**
 * Saves the changes of security resources in `spare`, and then all changes in `main`.
 * @param repair the content from which to write the spare file at once, if that is out of date
 */
function withSpare(
  main: ResourceFile,
  spare: ResourceFile,
  repair: SavedResources | undefined,
): ResourceWriter {
  const guardsOf = (content: () => SavedResources) => (): SavedResources => {
    const { identity, revisions } = content();
    return { identity, revisions: latestGuards(revisions) };
  };
  /** The spare file may lack a change, or hold one that the main file has refused. */
  let isSpareStale = false;
  /** The main file has missed a call, whose changes the next call does not repeat. */
  let isMainStale = false;
  const repaired =
    repair &&
    spare.save(guardsOf(() => repair)).catch(() => {
      // The next change retries the write, and reports the error.
      isSpareStale = true;
    });
  return {
    async save(content, added) {
      await repaired;
      const spareChanges = isSpareStale
        ? undefined
        : added?.filter(({ key }) => isSecurityResource(key));
      const mainChanges = isMainStale ? undefined : added;
      isSpareStale = spareChanges?.length !== 0;
      isMainStale = true;
      if (isSpareStale) await spare.save(guardsOf(content), spareChanges);
      await main.save(content, mainChanges);
      [isSpareStale, isMainStale] = [false, false];
    },
    async close(content) {
      await repaired;
      await spare.close(guardsOf(content));
      await main.close(content);
    },
  };
}

/** @param revisions oldest first */
function latestGuards(revisions: readonly Revision[]): Revision[] {
  const all = revisions.filter(({ key }) => isSecurityResource(key));
  const latest = new Map(all.map((revision) => [revision.key, revision]));
  return all.filter((revision) => latest.get(revision.key) === revision);
}

function etagsOf(revisions: readonly Revision[]): string {
  return revisions.map(({ etag }) => etag).join();
}

/**
 * The last good copy of a cluster's resources, in the format of a single server's file.
 *
 * @param problem receives the reason why an existing file was not used.
 */
export function lastGoodCopyAt(path: string, problem: (reason: string) => void): LastGoodCopy {
  const file = new ResourceFile(path);
  return {
    load() {
      const saved = file.read();
      if (typeof saved !== "string") return saved;
      const aside = setAsideCorruptFile(path);
      problem(`${path} cannot be used: ${saved}; ${CORRUPT_FILE_PHRASE} ${aside}`);
      return undefined;
    },
    save: (content, added) => file.save(content, added),
    close: (content) => file.close(content),
  };
}

/**
 * Reads the current resources from a server's resource file or last good copy. Does not modify the file.
 * @throws MeshError INVALID_ARGUMENT for another kind of file, STORAGE_FAILED when it cannot be read.
 */
export function readResourceFile(path: string): readonly Revision[] {
  const saved = new ResourceFile(path).read();
  if (typeof saved === "object") return new ResourceHistory(saved.revisions).list();
  const why =
    saved === undefined
      ? "does not exist; name a server's policy file"
      : `is not a policy file: ${saved}`;
  throw new MeshError("INVALID_ARGUMENT", `${path} ${why}`);
}
