import { type DecodedPacket, decode, RECURSION_DESIRED } from "dns-packet";
import type { DnsCode } from "../core/dns-answer.ts";

/** What a client asked. */
export interface DnsQuery {
  readonly id: number;
  readonly wantsRecursion: boolean;
  /** Why it is not answered; `undefined` for a question that can be. */
  readonly refusal: DnsCode | undefined;
  readonly name: string;
  /** `A`, `SRV`...; `UNKNOWN_65` for one that the codec does not know. */
  readonly type: string;
  /** As it came: clients compare every byte, and some vary upper and lower case to recognize answers. */
  readonly question: Buffer;
  /** Bytes of UDP that the client takes, as it says by EDNS; `undefined` when it says nothing. */
  readonly udpBytes: number | undefined;
}

export const HEADER_BYTES = 12;

/** Longer ones are pointers. Source: RFC 1035, 4.1.4. */
const MAX_LABEL = 63;

/** An OPT record and a signature: no client sends more besides its question. */
const MAX_ADDITIONALS = 2;

/** @returns `undefined` for what is no query: answering an answer would never end. */
export function readQuery(message: Buffer): DnsQuery | undefined {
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
  const refusal = asked.class === "IN" || asked.class === "ANY" ? undefined : "REFUSED";
  const opt = packet.additionals?.find((record) => record.type === "OPT");
  return { ...refused, refusal, name, type, question, udpBytes: opt?.udpPayloadSize };
}

/** @returns `undefined` when it cannot be read, or holds more than a query does */
function packetOf(message: Buffer): DecodedPacket | undefined {
  // Checked before the codec makes room for as many records as the header says.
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

/** @returns `undefined` for a name with a pointer: there is no name before it */
function endOfQuestion(message: Buffer): number | undefined {
  let offset = HEADER_BYTES;
  for (let length = message[offset] ?? 0; length > 0; length = message[offset] ?? 0) {
    if (length > MAX_LABEL) return undefined;
    offset += 1 + length;
  }
  // The root's length, type and class.
  return offset + 5;
}
