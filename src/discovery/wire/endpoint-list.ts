import { BinaryReader, BinaryWriter } from "@bufbuild/protobuf/wire";
import {
  EndpointList,
  OriginPosition as PositionMessage,
  type SimpleMode,
} from "../../gen/weir/v1/discovery.ts";
import type { Endpoint } from "../../shared/core/endpoint.ts";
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

interface EncodedList {
  /** The `endpoints` fields. Endpoint `i` takes the bytes from `offsets[i]` to `offsets[i + 1]`. */
  readonly bytes: Uint8Array;
  readonly offsets: readonly number[];
  readonly list: ServiceList;
  readonly cursor: Buffer;
  readonly frame: Buffer;
}

/** The latest list of each series. */
const encoded = new WeakMap<object, EncodedList>();

/** Encodes a whole `WatchResponse`. Watchers that are served together have the same cursor, and share the bytes. */
export function encodeList(list: ServiceList, positions: readonly OriginPosition[]): Buffer {
  const writer = new BinaryWriter().uint32(CURSOR).fork().uint32(CURSOR_FORMAT);
  for (const position of positions) encodePosition(position, writer.fork()).join();
  const cursor = asBuffer(writer.join().finish());
  const former = encoded.get(list.series ?? list);
  if (former?.list === list && former.cursor.equals(cursor)) return former.frame;

  const { namespace, service, version } = list;
  const empty = { endpoints: [], backups: [], cursor: Buffer.alloc(0) };
  EndpointList.encode({ namespace, service, version: BigInt(version), ...empty }, writer);
  const head = writer.finish();
  const { parts, offsets } = partsOf(list.endpoints, former);
  for (const endpoint of list.backups) writer.uint32(BACKUPS).bytes(encodeEndpoint(endpoint));
  const tail = writer.raw(cursor).finish();
  const size = offsets.at(-1) ?? 0;
  const field = writer
    .uint32(WATCH_RESPONSE_LIST)
    .uint32(head.length + size + tail.length)
    .finish();
  const frame = Buffer.concat([field, head, ...parts, tail]);
  const bytes = frame.subarray(field.length + head.length);
  encoded.set(list.series ?? list, { list, cursor, frame, bytes, offsets });
  return frame;
}

/** Takes runs of unchanged endpoints from the former list, so that only changed endpoints are read. */
function partsOf(
  endpoints: readonly Endpoint[],
  former: EncodedList | undefined,
): { parts: Uint8Array[]; offsets: number[] } {
  const [parts, offsets]: [Uint8Array[], number[]] = [[], [0]];
  const writer = new BinaryWriter();
  const before = former?.list.endpoints ?? [];
  let at = 0;
  while (offsets.length <= endpoints.length) {
    const endpoint = endpoints[offsets.length - 1] as Endpoint;
    const size = offsets.at(-1) as number;
    while (at < before.length && (before[at] as Endpoint).id < endpoint.id) at++;
    if (former !== undefined && before[at] === endpoint) {
      const from = former.offsets[at] as number;
      while (at < before.length && before[at] === endpoints[offsets.length - 1])
        offsets.push(size + (former.offsets[++at] as number) - from);
      parts.push(former.bytes.subarray(from, former.offsets[at]));
    } else {
      const part = writer.uint32(ENDPOINTS).bytes(encodeEndpoint(endpoint)).finish();
      parts.push(part);
      offsets.push(size + part.length);
    }
  }
  return { parts, offsets };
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
