import { join } from "node:path";
import { BinaryReader, BinaryWriter } from "@bufbuild/protobuf/wire";
import type { MeshIdentity } from "../../identity/mesh-identity.ts";
import type { Endpoint } from "../../shared/core/endpoint.ts";
import { LaterFormatError } from "../../shared/core/later-format.ts";
import { errorMessage, MeshError } from "../../shared/core/mesh-error.ts";
import { serviceKey } from "../../shared/core/names.ts";
import { type ChecksummedContent, setAsideCorruptFile } from "../../shared/files/checksummed.ts";
import { assertSupportedFileVersion, ENDPOINTS_FILE } from "../../shared/files/formats.ts";
import { type FileSnapshot, JournaledFile } from "../../shared/files/journaled-file.ts";
import { makeFolder } from "../../shared/files/make-folder.ts";
import type { Log } from "../../shared/log/log.ts";
import type { Clock } from "../../shared/timing/clock.ts";
import { SerialQueue } from "../../shared/timing/serial-queue.ts";
import type { AgentSnapshotStore, SavedAgentSnapshot, SavedService } from "../last-known-good.ts";
import { decodeService, ENDPOINTS_PER_SLICE, partsOf, writeService } from "./saved-service.ts";
import { changesBetween, withChanges } from "./snapshot-changes.ts";

/** The maximum age of saved endpoints. Older addresses may have been reassigned to other processes. */
export const MAX_SAVED_AGE_MS = 24 * 3_600_000;

/** The version of a file without a journal, which release 0.4.0 reads. */
const PLAIN_VERSION = 2;

const FILE_NAME = "last-known-good";

/**
 * Opens the file of saved endpoints in a state directory, and creates the directory if necessary.
 * @param option the name of the directory's setting, for error messages
 * @param member the agent's identity. While its certificate is valid, the file does not expire, because the file holds
 * the access rules. The certificate's lifetime already limits the length of an outage.
 * @throws MeshError STORAGE_FAILED if the directory cannot be created
 */
export function openEndpointFile(
  stateDir: string,
  option: string,
  clock: Clock,
  log: Log,
  member?: MeshIdentity,
): AgentSnapshotStore {
  try {
    makeFolder(stateDir);
  } catch (error) {
    const message = `cannot create the state directory ${stateDir}: ${String(error)}; name another one with ${option}`;
    throw new MeshError("STORAGE_FAILED", message, { cause: error });
  }
  const isCertified = member !== undefined && member.svids()[0].expiresAtMs > clock.wallMs();
  return createEndpointFile(
    join(stateDir, FILE_NAME),
    clock,
    (problem) => log.warn({ problem }, "the last-known-good file was not used"),
    isCertified ? Number.POSITIVE_INFINITY : MAX_SAVED_AGE_MS,
  );
}

/**
 * Stores an agent's endpoints in one file. The body has three parts: the time of saving, the version vector (a count,
 * then each replica, epoch and sequence), and length-prefixed weir.v1.ResolveResponse messages. Numbers are varints,
 * and names are length-prefixed. A large service is split into several adjacent messages. Later saves append only
 * their differences, as a journal.
 * @param problem receives the reason why an existing file was not used
 */
export function createEndpointFile(
  path: string,
  clock: Clock,
  problem: (reason: string) => void,
  maxAgeMs = MAX_SAVED_AGE_MS,
): AgentSnapshotStore {
  const writes = new SerialQueue();
  // During a takeover, two agents write this file.
  const file = new JournaledFile(path, ENDPOINTS_FILE, { isShared: true });
  /** The content of the file, as this process last read or wrote it. */
  let stored: SavedAgentSnapshot | undefined;
  const save = async (next: SavedAgentSnapshot): Promise<void> => {
    if (stored === undefined || !(await file.append(changesBetween(stored, next)))) {
      // The other agent may run a later release.
      assertSupportedFileVersion(path, ENDPOINTS_FILE);
      await file.replace(snapshotOf(next));
    }
    stored = next;
  };
  return {
    load() {
      stored = load(path, file, { wallMs: clock.wallMs(), maxAgeMs }, problem);
      return stored;
    },
    save: (known) => writes.run(() => save({ ...known, savedAtWallMs: clock.wallMs() })),
    close: () =>
      writes.run(async () => {
        const last = stored;
        if (last !== undefined) await file.seal(() => snapshotOf(last));
      }),
  };
}

function snapshotOf(saved: SavedAgentSnapshot): FileSnapshot {
  return { chunks: encode(saved), plainVersion: () => PLAIN_VERSION };
}

function* encode({
  services,
  positions,
  savedAtWallMs,
}: SavedAgentSnapshot): Generator<Uint8Array> {
  const slice = new BinaryWriter().uint64(Math.round(savedAtWallMs)).uint64(positions.length);
  for (const { replicaId, epoch, sequence } of positions) {
    slice.string(replicaId).uint64(epoch).uint64(sequence);
  }
  let count = 0;
  for (const service of services) {
    for (const part of partsOf(service)) {
      writeService(part, slice.fork()).join();
      count += part.endpoints.length + 1;
      if (count < ENDPOINTS_PER_SLICE) continue;
      yield slice.finish();
      count = 0;
    }
  }
  yield slice.finish();
}

function load(
  path: string,
  journaled: JournaledFile,
  { wallMs, maxAgeMs }: { readonly wallMs: number; readonly maxAgeMs: number },
  problem: (reason: string) => void,
): SavedAgentSnapshot | undefined {
  let file: ChecksummedContent;
  try {
    file = journaled.read();
  } catch (error) {
    if (!(error instanceof LaterFormatError)) throw error;
    // Continue without the file: it is only a cache, and an agent that fails to start breaks its programs' requests.
    problem(error.message);
    return undefined;
  }
  if (file.kind === "missing") return undefined;
  const saved = file.kind === "ok" ? decode(file) : file.reason;
  if (typeof saved === "string") {
    problem(`${path} cannot be used: ${saved}; it was set aside as ${setAsideCorruptFile(path)}`);
    return undefined;
  }
  const ageMs = wallMs - saved.savedAtWallMs;
  if (ageMs <= maxAgeMs) return saved;
  const hours = Math.floor(ageMs / 3_600_000);
  problem(`${path} is ${hours} hours old, more than ${maxAgeMs / 3_600_000}; it was not used`);
  return undefined;
}

/** @returns the problem as text when the body cannot be read. */
function decode({
  body,
  version,
  journal,
}: ChecksummedContent & { kind: "ok" }): SavedAgentSnapshot | string {
  try {
    const reader = new BinaryReader(body);
    const savedAtWallMs = Number(reader.uint64());
    const positionCount = version === 1 ? 0 : Number(reader.uint64());
    const positions = Array.from({ length: positionCount }, () => ({
      replicaId: reader.string(),
      epoch: Number(reader.uint64()),
      sequence: Number(reader.uint64()),
    }));
    const services = new Map<string, SavedService & { endpoints: Endpoint[] }>();
    while (reader.pos < reader.len) {
      const part = decodeService(reader.bytes());
      const key = serviceKey(part.namespace, part.service);
      const known = services.get(key);
      if (known === undefined) services.set(key, { ...part, endpoints: [...part.endpoints] });
      else known.endpoints.push(...part.endpoints);
    }
    const snapshot = { services: [...services.values()], positions, savedAtWallMs };
    return withChanges(snapshot, journal?.entries ?? []);
  } catch (error) {
    return errorMessage(error);
  }
}
