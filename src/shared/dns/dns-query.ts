import { type DecodedPacket, decode, RECURSION_DESIRED } from "dns-packet";
import type { DnsResponseCode } from "./core/dns-message.ts";

export interface DnsQuery {
  readonly id: number;
  readonly wantsRecursion: boolean;
  /** The error code for a query that cannot be answered; `undefined` for a valid query. */
  readonly refusal: DnsResponseCode | undefined;
  readonly name: string;
  /** The record type, such as `A` or `SRV`. A type that the codec does not know looks like `UNKNOWN_65`. */
  readonly type: string;
  /** The raw question section, echoed unchanged because some clients randomize its case to match responses. */
  readonly question: Buffer;
  /** The client's maximum UDP payload size from EDNS; `undefined` without EDNS. */
  readonly udpBytes: number | undefined;
}

export const HEADER_BYTES = 12;

/** The maximum label length. A larger length byte marks a compression pointer. Source: RFC 1035, 4.1.4. */
const MAX_LABEL = 63;

/** A query's additional section holds at most an OPT record and a signature. */
const MAX_ADDITIONALS = 2;

/** @returns `undefined` if the message is not a query, because replying to a response could cause a loop */
export function parseDnsQuery(message: Buffer): DnsQuery | undefined {
  if (message.length < HEADER_BYTES) return undefined;
  const flags = message.readUInt16BE(2);
  if (flags >> 15 === 1) return undefined;
  const refused = {
    id: message.readUInt16BE(0),
    wantsRecursion: (flags & RECURSION_DESIRED) !== 0,
    refusal: "FORMERR" as const,
    name: "",
    type: "",
    question: Buffer.alloc(0),
    udpBytes: undefined,
  };
  if (((flags >> 11) & 0xf) !== 0) return { ...refused, refusal: "NOTIMP" };
  const packet = packetOf(message);
  const [asked] = packet?.questions ?? [];
  const end = endOfQuestion(message);
  if (packet === undefined || asked === undefined || end === undefined) return refused;
  const { name, type } = asked;
  const question = message.subarray(HEADER_BYTES, end);
  const classRefusal = asked.class === "IN" || asked.class === "ANY" ? undefined : "REFUSED";
  const opt = packet.additionals?.find((record) => record.type === "OPT");
  const refusal = opt?.ednsVersion ? "BADVERS" : classRefusal;
  return { ...refused, refusal, name, type, question, udpBytes: opt?.udpPayloadSize };
}

/** @returns `undefined` if the message is malformed or has more records than a query may have */
function packetOf(message: Buffer): DecodedPacket | undefined {
  // The record counts are checked first, because the codec allocates memory based on them.
  const counts = [4, 6, 8, 10].map((offset) => message.readUInt16BE(offset));
  const [questions, answers, authorities, additionals = 0] = counts;
  if (questions !== 1 || answers !== 0 || authorities !== 0 || additionals > MAX_ADDITIONALS) {
    return undefined;
  }
  try {
    return decode(message);
  } catch {
    return undefined;
  }
}

/** @returns `undefined` if the name contains a compression pointer, which is invalid in the first name */
function endOfQuestion(message: Buffer): number | undefined {
  let offset = HEADER_BYTES;
  for (let length = message[offset] ?? 0; length > 0; length = message[offset] ?? 0) {
    if (length > MAX_LABEL) return undefined;
    offset += 1 + length;
  }
  // Adds the root label (1 byte), the type (2) and the class (2).
  return offset + 5;
}
