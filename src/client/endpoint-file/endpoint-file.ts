import { randomUUID } from "node:crypto";
import { dirname, join } from "node:path";
import { BinaryReader, BinaryWriter } from "@bufbuild/protobuf/wire";
import type { MeshIdentity } from "../../identity/mesh-identity.ts";
import type { Endpoint } from "../../shared/core/endpoint.ts";
import { LaterFormatError } from "../../shared/core/later-format.ts";
import { errorMessage, MeshError } from "../../shared/core/mesh-error.ts";
import { serviceKey } from "../../shared/core/names.ts";
import {
  type ChecksummedContent,
  readChecksummed,
  setAsideCorruptFile,
  writeChecksummed,
} from "../../shared/files/checksummed.ts";
import { assertSupportedFileVersion, ENDPOINTS_FILE } from "../../shared/files/formats.ts";
import { makeFolder } from "../../shared/files/make-folder.ts";
import { storageFailedError } from "../../shared/files/storage-error.ts";
import type { Log } from "../../shared/log/log.ts";
import type { Clock } from "../../shared/timing/clock.ts";
import { SerialQueue } from "../../shared/timing/serial-queue.ts";
import type {
  AgentSnapshot,
  AgentSnapshotStore,
  SavedAgentSnapshot,
  SavedService,
} from "../last-known-good.ts";
import { decodeService, writeService } from "./saved-service.ts";

/** The maximum age of saved endpoints. Older addresses may have been reassigned to other processes. */
export const MAX_SAVED_AGE_MS = 24 * 3_600_000;

/** Encoding a slice takes a few milliseconds. The event loop serves requests between slices. */
const ENDPOINTS_PER_SLICE = 500;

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
 * and names are length-prefixed. A large service is split into several adjacent messages.
 * @param problem receives the reason why an existing file was not used
 */
export function createEndpointFile(
  path: string,
  clock: Clock,
  problem: (reason: string) => void,
  maxAgeMs = MAX_SAVED_AGE_MS,
): AgentSnapshotStore {
  const writes = new SerialQueue();
  return {
    load: () => load(path, { wallMs: clock.wallMs(), maxAgeMs }, problem),
    save: (known) => writes.run(() => save(path, known, clock.wallMs())),
  };
}

async function save(path: string, known: AgentSnapshot, wallMs: number): Promise<void> {
  try {
    makeFolder(dirname(path));
  } catch (error) {
    throw storageFailedError("create", dirname(path), error);
  }
  // During a takeover, two agents write this file, and one may run a later release.
  assertSupportedFileVersion(path, ENDPOINTS_FILE);
  await writeChecksummed(
    path,
    ENDPOINTS_FILE,
    encode(known, wallMs),
    `${path}.${randomUUID()}.tmp`,
  );
}

function* encode({ services, positions }: AgentSnapshot, wallMs: number): Generator<Uint8Array> {
  const slice = new BinaryWriter().uint64(Math.round(wallMs)).uint64(positions.length);
  for (const { replicaId, epoch, sequence } of positions) {
    slice.string(replicaId).uint64(epoch).uint64(sequence);
  }
  let count = 0;
  for (const service of services) {
    let start = 0;
    do {
      const part = service.endpoints.slice(start, start + ENDPOINTS_PER_SLICE);
      const message = { ...service, ...(start > 0 && { resources: [] }), endpoints: part };
      writeService(message, slice.fork()).join();
      start += ENDPOINTS_PER_SLICE;
      count += part.length + 1;
      if (count >= ENDPOINTS_PER_SLICE) {
        yield slice.finish();
        count = 0;
      }
    } while (start < service.endpoints.length);
  }
  yield slice.finish();
}

function load(
  path: string,
  { wallMs, maxAgeMs }: { readonly wallMs: number; readonly maxAgeMs: number },
  problem: (reason: string) => void,
): SavedAgentSnapshot | undefined {
  let file: ChecksummedContent;
  try {
    file = readChecksummed(path, ENDPOINTS_FILE);
  } catch (error) {
    if (!(error instanceof LaterFormatError)) throw error;
    // Continue without the file: it is only a cache, and an agent that fails to start breaks its programs' requests.
    problem(error.message);
    return undefined;
  }
  if (file.kind === "missing") return undefined;
  const saved = file.kind === "ok" ? decode(file.body, file.version) : file.reason;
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
function decode(body: Uint8Array, version: number): SavedAgentSnapshot | string {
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
    return { services: [...services.values()], positions, savedAtWallMs };
  } catch (error) {
    return errorMessage(error);
  }
}
