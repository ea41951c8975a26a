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

const encoded = new WeakMap<ServiceList, { readonly cursor: Buffer; readonly frame: Buffer }>();

/** Encodes a whole `WatchResponse`. Watchers that are served together have the same cursor, and share the bytes. */
export function encodeList(list: ServiceList, positions: readonly OriginPosition[]): Buffer {
  const writer = new BinaryWriter().uint32(CURSOR).fork().uint32(CURSOR_FORMAT);
  for (const position of positions) encodePosition(position, writer.fork()).join();
  const cursor = asBuffer(writer.join().finish());
  const known = encoded.get(list);
  if (known?.cursor.equals(cursor)) return known.frame;
  const frame = frameOf(list, cursor);
  encoded.set(list, { cursor, frame });
  return frame;
}

/** Copies each part once, because a list can take megabytes. */
function frameOf(list: ServiceList, cursor: Buffer): Buffer {
  const { namespace, service, version } = list;
  const empty = { endpoints: [], backups: [], cursor: Buffer.alloc(0) };
  const head = EndpointList.encode({
    namespace,
    service,
    version: BigInt(version),
    ...empty,
  }).finish();
  const parts = list.endpoints.concat(list.backups).map(encodeEndpoint);
  const size = parts.reduce(
    (sum, { length }) => sum + fieldSizeOf(length),
    head.length + cursor.length,
  );
  const frame = Buffer.allocUnsafe(fieldSizeOf(size));
  let at = writeFieldHeader(frame, 0, WATCH_RESPONSE_LIST, size);
  frame.set(head, at);
  at += head.length;
  parts.forEach((part, index) => {
    at = writeFieldHeader(
      frame,
      at,
      index < list.endpoints.length ? ENDPOINTS : BACKUPS,
      part.length,
    );
    frame.set(part, at);
    at += part.length;
  });
  frame.set(cursor, at);
  return frame;
}

function fieldSizeOf(length: number): number {
  return 1 + Math.ceil((32 - Math.clz32(length | 1)) / 7) + length;
}

/** @returns the offset of the field's content */
function writeFieldHeader(to: Buffer, offset: number, tag: number, length: number): number {
  let at = offset;
  to[at++] = tag;
  let left = length;
  for (; left > 127; left >>>= 7) to[at++] = (left & 127) | 128;
  to[at++] = left;
  return at;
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
