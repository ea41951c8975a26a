import { type Metadata, NO_METADATA } from "../model/instance.ts";
import { printableAscii, utf8Length } from "../model/text.ts";
import { MAX_METADATA_PAIRS, MAX_METADATA_VALUE_BYTES } from "../model/validate-metadata.ts";

/** What Weir has no field for is written as one JSON text, in pieces: `eureka.0`, `eureka.1`. */
const PIECE = /^eureka\.\d+$/;

const KEY = /^[A-Za-z0-9._/-]{1,63}$/;

/** Half of the room: the pieces of a longest text need the other half. */
const MAX_PLAIN_PAIRS = MAX_METADATA_PAIRS / 2;

type Pairs = Readonly<Record<string, string>>;

/**
 * Makes Weir's metadata of a Eureka client's and of what else it said. Pairs stay as they are where they can, so that people
 * and agents can use them.
 * @param kept fields of Eureka's; `metadata` is added for pairs that have no other place
 */
export function joinMetadata(pairs: Pairs, kept: object): Metadata {
  const metadata = new Map<string, string>();
  const others: [string, string][] = [];
  for (const key in pairs) {
    const value = pairs[key] ?? "";
    if (metadata.size < MAX_PLAIN_PAIRS && isPlain(key, value)) metadata.set(key, value);
    else others.push([key, value]);
  }
  const rest = others.length === 0 ? kept : { ...kept, metadata: Object.fromEntries(others) };
  // A piece may then end at any character.
  const text = printableAscii(JSON.stringify(rest));
  if (text === "{}") return metadata.size === 0 ? NO_METADATA : metadata;
  for (let at = 0; at < text.length; at += MAX_METADATA_VALUE_BYTES) {
    const piece = text.slice(at, at + MAX_METADATA_VALUE_BYTES);
    metadata.set(keyOfPiece(at / MAX_METADATA_VALUE_BYTES), piece);
  }
  return metadata;
}

/** The reverse, for the metadata of any instance. @returns `text` is the JSON of the kept fields, or `""` */
export function partsOfMetadata(metadata: Metadata): {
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

/** Nearly all instances have the first one, and share its text. */
function keyOfPiece(number: number): string {
  return number === 0 ? "eureka.0" : `eureka.${number}`;
}

function isPlain(key: string, value: string): boolean {
  const fits = KEY.test(key) && !PIECE.test(key) && utf8Length(value) <= MAX_METADATA_VALUE_BYTES;
  return fits && value.isWellFormed();
}
