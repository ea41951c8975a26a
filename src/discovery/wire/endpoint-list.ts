import { BinaryReader, BinaryWriter } from "@bufbuild/protobuf/wire";
import {
  EndpointList,
  OriginPosition as PositionMessage,
  type SimpleMode,
} from "../../gen/weir/v1/discovery.ts";
import type { Metadata } from "../../shared/core/instance.ts";
import { MAX_VECTOR_ENTRIES, type OriginPosition } from "../../shared/core/version-vector.ts";
import { invalidArgument } from "../../shared/core/violations.ts";
import { encodeEndpoint } from "../../shared/wire/endpoint.ts";
import { encodePosition, positionsFromWire } from "../../shared/wire/positions.ts";
import type { ServiceList, WatchHello } from "../watch-service.ts";
import { asBuffer } from "./update.ts";

/** Tags of length-delimited fields: field number * 8 + 2. */
const WATCH_RESPONSE_LIST = 66;
const ENDPOINTS = 34;
const BACKUPS = 42;
const CURSOR = 50;

/** The first byte of a cursor. Length-delimited positions follow, except from a standalone replica. */
const CURSOR_FORMAT = 1;

const encoded = new WeakMap<ServiceList, Uint8Array>();

/** Encodes a whole `WatchResponse`. Only the cursor is encoded again for each watcher. */
export function encodeList(list: ServiceList, positions: readonly OriginPosition[]): Buffer {
  const shared = encoded.get(list) ?? withoutCursor(list);
  encoded.set(list, shared);
  const writer = new BinaryWriter().uint32(WATCH_RESPONSE_LIST).fork().raw(shared);
  writer.uint32(CURSOR).fork().uint32(CURSOR_FORMAT);
  for (const position of positions) encodePosition(position, writer.fork()).join();
  return asBuffer(writer.join().join().finish());
}

function withoutCursor({
  namespace,
  service,
  version,
  endpoints,
  backups,
}: ServiceList): Uint8Array {
  const empty = { endpoints: [], backups: [], cursor: Buffer.alloc(0) };
  const writer = EndpointList.encode({ namespace, service, version: BigInt(version), ...empty });
  for (const endpoint of endpoints) writer.uint32(ENDPOINTS).bytes(encodeEndpoint(endpoint));
  for (const endpoint of backups) writer.uint32(BACKUPS).bytes(encodeEndpoint(endpoint));
  return writer.finish();
}

/** @throws MeshError INVALID_ARGUMENT for a cursor that no replica has sent */
export function simpleModeFromWire(
  mode: SimpleMode | undefined,
  field: string,
  metadata?: Metadata,
): Pick<WatchHello, "simple" | "seen"> {
  if (mode === undefined) return {};
  const simple = { hasLists: mode.cursor.length > 0, metadata };
  const seen = simple.hasLists ? positionsIn(mode.cursor) : [];
  if (seen !== undefined) return { simple, seen };
  const description = "is not a cursor; send the cursor of the last list unchanged, or none";
  throw invalidArgument([{ field: `${field}.cursor`, description }]);
}

function positionsIn(cursor: Uint8Array): OriginPosition[] | undefined {
  if (cursor[0] !== CURSOR_FORMAT) return undefined;
  const reader = new BinaryReader(cursor.subarray(1));
  const messages: PositionMessage[] = [];
  try {
    while (reader.pos < reader.len && messages.length < MAX_VECTOR_ENTRIES)
      messages.push(PositionMessage.decode(reader.bytes()));
    return positionsFromWire(messages);
  } catch {
    return undefined;
  }
}
