import type { ServiceDefinition } from "@grpc/grpc-js";
import { invalidArgument } from "../../core/violations.ts";

/**
 * The limit on strings and nested messages per request; a full batch of registrations has 140,000. Without it, 4 MiB of
 * empty entries would become two million objects before the batch size could be checked.
 */
const MAX_FIELDS = 200_000;

/** The nesting limit when counting fields. No valid request is this deep. */
const MAX_DEPTH = 16;

/** Source: protobuf.dev/programming-guides/encoding. */
const VARINT = 0;
const LENGTH_DELIMITED = 2;
const FIXED_BYTES: Readonly<Record<number, number>> = { 1: 8, 5: 4 };

/**
 * Counts the fields of large requests before decoding them. A request with too many fields is decoded as a MeshError,
 * which `unaryHandler` and `duplexHandler` send to the caller. Throwing would make grpc-js report an internal error.
 */
export function withFieldLimit(definition: ServiceDefinition): ServiceDefinition {
  const methods = Object.entries(definition).map(([name, method]) => {
    const requestDeserialize = (bytes: Buffer): unknown => {
      // A field takes at least two bytes.
      if (bytes.length <= 2 * MAX_FIELDS || fieldsIn(bytes) <= MAX_FIELDS)
        return method.requestDeserialize(bytes);
      const description = `has more than ${MAX_FIELDS} strings and nested messages; send batches of at most 1000 entries`;
      return invalidArgument([{ field: "request", description }]);
    };
    return [name, { ...method, requestDeserialize }];
  });
  return Object.fromEntries(methods);
}

/** Counts length-delimited fields without a schema. Strings are scanned as messages, which overcounts only slightly. */
function fieldsIn(bytes: Buffer): number {
  let [at, count] = [0, 0];
  const varint = (): number => {
    let value = 0;
    for (let scale = 1, byte = 0x80; byte >= 0x80; scale *= 0x80) {
      byte = bytes[at++] ?? 0;
      // Truncate to 32 bits, as the decoder does for tags and lengths.
      if (scale < 2 ** 32) value += (byte & 0x7f) * scale;
    }
    return value % 2 ** 32;
  };
  const walk = (end: number, depth: number): void => {
    while (at < end && count <= MAX_FIELDS) {
      const type = varint() % 8;
      const size =
        type === VARINT || type === LENGTH_DELIMITED ? varint() : (FIXED_BYTES[type] ?? 0);
      if (type === LENGTH_DELIMITED) nested(at + size, end, depth);
      else if (type !== VARINT) at += size;
    }
  };
  const nested = (next: number, end: number, depth: number): void => {
    count++;
    if (depth < MAX_DEPTH) walk(Math.min(next, end), depth + 1);
    at = next;
  };
  walk(bytes.length, 0);
  return count;
}
