import { BinaryReader, BinaryWriter } from "@bufbuild/protobuf/wire";
import {
  decodeDefaults,
  decodeInstance,
  encodeDefaults,
  encodeInstance,
} from "../../shared/wire/instance.ts";
import type { SavedTombstone, SnapshotHeader, SnapshotRecord } from "./registry-store.ts";

/**
 * The body of a registry snapshot is a list of length-prefixed entries. The first byte of an entry is its kind:
 * - 'h': the header as JSON, without tombstones. Always the first entry.
 * - 'f': one tombstone as JSON.
 * - 'r': one instance. Varints: hlc, operator revision, draining. Length-prefixed protobufs: weir.v1.ServiceDefaults
 *   (empty without defaults), weir.v1.Instance. Trailing fields, which may be missing: the number of takeovers, whether
 *   it is unowned, its state's epoch and revision (0 for none), its native registration (length-prefixed), the time
 *   when that registration was last sent, and the two fields of `DecisionOrigin`. An empty value or 0 stands for a missing field.
 * - 'e': the number of preceding entries, as JSON. Always the last entry.
 */
const HEADER = 0x68;
const TOMBSTONE = 0x66;
const RECORD = 0x72;
const END = 0x65;

/** Encoding a slice takes 1 to 3 ms. The event loop runs between slices. */
const ENTRIES_PER_SLICE = 250;

/** The snapshot's body in slices. `records` is read lazily, slice by slice. */
export function* encodeSnapshot(
  records: Iterable<SnapshotRecord>,
  { tombstones, ...header }: SnapshotHeader,
): Generator<Uint8Array> {
  const slice = new BinaryWriter();
  writeJson(slice, HEADER, header);
  let count = 1;
  for (const tombstone of tombstones) {
    writeJson(slice, TOMBSTONE, tombstone);
    if (++count % ENTRIES_PER_SLICE === 0) yield slice.finish();
  }
  for (const record of records) {
    slice.bytes(encodeRecord(record));
    if (++count % ENTRIES_PER_SLICE === 0) yield slice.finish();
  }
  writeJson(slice, END, count);
  yield slice.finish();
}

function writeJson(slice: BinaryWriter, kind: number, value: unknown): void {
  const json = Buffer.from(JSON.stringify(value));
  slice
    .uint32(json.length + 1)
    .raw(Uint8Array.of(kind))
    .raw(json);
}

export function encodeRecord(record: SnapshotRecord): Uint8Array {
  const { instance, defaults, firstRegisteredHlc, operatorRevision, isDraining } = record;
  const { adoption = 0, isUnowned = false, written, repeatedHlc } = record;
  const writer = new BinaryWriter()
    .raw(Uint8Array.of(RECORD))
    .uint64(firstRegisteredHlc)
    .uint64(operatorRevision)
    .bool(isDraining)
    .bytes(encodeDefaults(defaults))
    .bytes(encodeInstance(instance));
  writer.uint64(adoption).bool(isUnowned);
  const { native } = instance;
  const { drainedAtMs = 0, maintenanceRevision = 0 } = record;
  const hasOrigin = drainedAtMs + maintenanceRevision > 0;
  const hasNative = hasOrigin || native !== undefined;
  if (hasNative || written !== undefined)
    writer.uint64(written?.epoch ?? 0).uint64(written?.revision ?? 0);
  if (hasNative) writer.string(native ?? "");
  if (hasNative && (hasOrigin || repeatedHlc !== undefined)) writer.uint64(repeatedHlc ?? 0);
  if (hasOrigin) writer.uint64(drainedAtMs).uint64(maintenanceRevision);
  return writer.finish();
}

export interface DecodedSnapshot {
  readonly header: SnapshotHeader;
  readonly records: SnapshotRecord[];
}

/** @throws Error for a malformed or incomplete body. */
export function decodeSnapshot(body: Uint8Array): DecodedSnapshot {
  const reader = new BinaryReader(body);
  const records: SnapshotRecord[] = [];
  const tombstones: SavedTombstone[] = [];
  let head: Omit<SnapshotHeader, "tombstones"> | undefined;
  for (let count = 0; reader.pos < reader.len; count++) {
    const entry = reader.bytes();
    if (entry[0] === RECORD) records.push(decodeRecord(entry));
    else if (entry[0] === TOMBSTONE) tombstones.push(readJson(entry) as SavedTombstone);
    else if (entry[0] === HEADER) head = readJson(entry) as Omit<SnapshotHeader, "tombstones">;
    else if (entry[0] === END && head !== undefined && readJson(entry) === count) {
      return { header: { ...head, tombstones }, records };
    } else throw new Error(`entry ${count} is of an unknown kind`);
  }
  throw new Error("it is incomplete");
}

function readJson(entry: Uint8Array): unknown {
  return JSON.parse(Buffer.from(entry.subarray(1)).toString("utf8"));
}

export function decodeRecord(entry: Uint8Array): SnapshotRecord {
  const reader = new BinaryReader(entry.subarray(1));
  const firstRegisteredHlc = Number(reader.uint64());
  const operatorRevision = Number(reader.uint64());
  const isDraining = reader.bool();
  const defaults = decodeDefaults(reader.bytes());
  const instance = decodeInstance(reader.bytes());
  const record = { instance, firstRegisteredHlc, operatorRevision, isDraining };
  const adoption = reader.pos < reader.len ? Number(reader.uint64()) : 0;
  const isUnowned = reader.pos < reader.len && reader.bool();
  const hasWritten = reader.pos < reader.len;
  const written = hasWritten && {
    epoch: Number(reader.uint64()),
    revision: Number(reader.uint64()),
  };
  const native = reader.pos < reader.len ? reader.string() : "";
  const next = (): number => (reader.pos < reader.len ? Number(reader.uint64()) : 0);
  const [repeatedHlc, drainedAtMs, maintenanceRevision] = [next(), next(), next()];
  return {
    ...record,
    ...(defaults !== undefined && { defaults }),
    ...(adoption > 0 && { adoption }),
    ...(isUnowned && { isUnowned }),
    ...(written && written.epoch > 0 && { written }),
    ...(native !== "" && { instance: { ...instance, native } }),
    ...(repeatedHlc > 0 && { repeatedHlc }),
    ...(drainedAtMs > 0 && { drainedAtMs }),
    ...(maintenanceRevision > 0 && { maintenanceRevision }),
  };
}
