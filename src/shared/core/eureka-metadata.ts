import { type Metadata, NO_METADATA } from "./instance.ts";
import { printableAscii, utf8Length } from "./text.ts";
import { MAX_METADATA_PAIRS, MAX_METADATA_VALUE_BYTES } from "./validate-metadata.ts";

/** Matches the keys `eureka.0`, `eureka.1`, …, which hold chunks of a JSON text with the Eureka-only fields. */
const PIECE = /^eureka\.\d+$/;

const KEY = /^[A-Za-z0-9._/-]{1,63}$/;

/** Unencoded pairs may use half of the metadata entries. The JSON chunks may need the other half. */
const MAX_PLAIN_PAIRS = MAX_METADATA_PAIRS / 2;

type Pairs = Readonly<Record<string, string>>;

/**
 * Encodes a Eureka client's metadata and extra fields as Weir metadata. Metadata pairs stay unchanged where possible,
 * so that people and agents can use them.
 * @param kept the Eureka fields to store as JSON, together with any pairs that cannot stay unchanged
 */
export function encodeEurekaMetadata(pairs: Pairs, kept: object): Metadata {
  const metadata = new Map<string, string>();
  const others: [string, string][] = [];
  for (const key in pairs) {
    const value = pairs[key] ?? "";
    if (metadata.size < MAX_PLAIN_PAIRS && isPlain(key, value)) metadata.set(key, value);
    else others.push([key, value]);
  }
  const rest = others.length === 0 ? kept : { ...kept, metadata: Object.fromEntries(others) };
  // Escape to ASCII, so that the text can be split at any character.
  const text = printableAscii(JSON.stringify(rest));
  if (text === "{}") return metadata.size === 0 ? NO_METADATA : metadata;
  for (let at = 0; at < text.length; at += MAX_METADATA_VALUE_BYTES) {
    const piece = text.slice(at, at + MAX_METADATA_VALUE_BYTES);
    metadata.set(keyOfPiece(at / MAX_METADATA_VALUE_BYTES), piece);
  }
  return metadata;
}

/**
 * The inverse of `encodeEurekaMetadata`. Works for any instance. In the result, `text` is the JSON of the Eureka-only
 * fields, or `""`.
 */
export function decodeEurekaMetadata(metadata: Metadata): {
  readonly pairs: Pairs;
  readonly text: string;
} {
  const pairs: Record<string, string> = {};
  for (const [key, value] of metadata) if (!PIECE.test(key)) pairs[key] = value;
  let text = "";
  for (let piece = 0; metadata.has(keyOfPiece(piece)); piece++) {
    text += metadata.get(keyOfPiece(piece));
  }
  return { pairs, text };
}

/** Returns the metadata key of a JSON chunk. The first key is a literal, so that nearly all instances share one string. */
function keyOfPiece(number: number): string {
  return number === 0 ? "eureka.0" : `eureka.${number}`;
}

function isPlain(key: string, value: string): boolean {
  const fits = KEY.test(key) && !PIECE.test(key) && utf8Length(value) <= MAX_METADATA_VALUE_BYTES;
  return fits && value.isWellFormed();
}
