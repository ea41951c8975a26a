import {
  type Answer,
  AUTHORITATIVE_ANSWER,
  encode,
  type Packet,
  RECURSION_DESIRED,
  type SoaData,
  TRUNCATED_RESPONSE,
} from "dns-packet";
import type { DnsAnswer, DnsRecord, DnsResponseCode } from "./core/dns-message.ts";
import { type DnsQuery, HEADER_BYTES } from "./dns-query.ts";

/** The header holds a code's low four bits, and the OPT record holds the rest. Sources: RFC 1035, 4.1.1; RFC 6891, 6.1.3. */
const CODES: Readonly<Record<DnsResponseCode, number>> = {
  NOERROR: 0,
  FORMERR: 1,
  SERVFAIL: 2,
  NXDOMAIN: 3,
  NOTIMP: 4,
  REFUSED: 5,
  BADVERS: 16,
};

/** Disables caching, because instances and services can appear or disappear within milliseconds. */
const TTL_S = 0;

/** The UDP payload size that this server advertises, which is enough for queries. Source: RFC 9715, 3.1. */
const OWN_UDP_BYTES = 1_232;

/** The two high bits that mark a compression pointer; the other 14 are the offset. Source: RFC 1035, 4.1.4. */
const POINTER = 0xc000;
const MAX_POINTER = 0x3fff;

/** The offset of the target field in an SRV record whose name is a compression pointer. Source: RFC 2782. */
const TARGET_OFFSET = 18;

/** `asksAgain`: whether the client retries over TCP when the response is marked truncated. */
export interface DnsResponseLimit {
  readonly maxBytes: number;
  readonly asksAgain: boolean;
}

export function encodeDnsResponse(
  query: DnsQuery,
  { code, zone = "", records }: DnsAnswer,
  { maxBytes, asksAgain }: DnsResponseLimit,
): Buffer {
  const opt = query.udpBytes === undefined ? [] : [optRecord(CODES[code] >> 4)];
  const isNegative = zone !== "" && records.length === 0 && code !== "SERVFAIL";
  const authorities = isNegative ? [bytesOf({ name: zone, ...soa(zone) })] : [];
  const start = HEADER_BYTES + query.question.length;
  const { answers, additionals } = encodeRecordsThatFit(records, zone, {
    start,
    end: maxBytes - (opt[0]?.length ?? 0),
  });
  const isCut = answers.length < records.length;
  const header = encode({
    type: "response",
    id: query.id,
    flags:
      (CODES[code] & 0xf) |
      (zone === "" ? 0 : AUTHORITATIVE_ANSWER) |
      (query.wantsRecursion ? RECURSION_DESIRED : 0) |
      (isCut && asksAgain ? TRUNCATED_RESPONSE : 0),
  });
  header.writeUInt16BE(query.question.length === 0 ? 0 : 1, 4);
  header.writeUInt16BE(answers.length, 6);
  header.writeUInt16BE(authorities.length, 8);
  header.writeUInt16BE(additionals.length + opt.length, 10);
  const sections = [...answers, ...authorities, ...additionals, ...opt];
  return Buffer.concat([header, query.question, ...sections]);
}

/**
 * Encodes as many whole records as fit: the answers first, then their targets' addresses. Uses compression pointers,
 * which the codec lacks, so that twice as many records fit.
 * @param room the offset at which the answers start, and the offset at which the message must end
 */
function encodeRecordsThatFit(
  records: readonly DnsRecord[],
  zone: string,
  room: { readonly start: number; readonly end: number },
) {
  const answers: Buffer[] = [];
  const additionals: Buffer[] = [];
  const targets: { readonly ip: string; readonly at: number }[] = [];
  const { end } = room;
  let offset = room.start;
  for (const record of records) {
    const bytes = pointingTo(HEADER_BYTES, contentOf(record, zone));
    if (offset + bytes.length > end) break;
    if (record.type === "SRV" && record.ip !== undefined) {
      targets.push({ ip: record.ip, at: offset + TARGET_OFFSET });
    }
    answers.push(bytes);
    offset += bytes.length;
  }
  for (const { ip, at } of targets) {
    const bytes = pointingTo(at, addressOf(ip));
    // Clients resolve the remaining targets with separate queries.
    if (offset + bytes.length > end || at > MAX_POINTER) break;
    additionals.push(bytes);
    offset += bytes.length;
  }
  return { answers, additionals };
}

type Content = Answer extends infer Kind
  ? Kind extends Answer
    ? Omit<Kind, "name">
    : never
  : never;

function contentOf(record: DnsRecord, zone: string): Content {
  switch (record.type) {
    case "A":
    case "AAAA":
      return addressOf(record.ip);
    case "CNAME":
      return { type: "CNAME", ttl: TTL_S, data: record.target };
    case "SRV": {
      const { priority, weight, port, target } = record;
      return { type: "SRV", ttl: TTL_S, data: { priority, weight, port, target } };
    }
    case "NS":
      return { type: "NS", ttl: TTL_S, data: zone };
    case "SOA":
      return soa(zone);
  }
}

function addressOf(ip: string): Content {
  if (!ip.includes(":")) return { type: "A", ttl: TTL_S, data: ip };
  // The codec drops a group if `::` stands for a single group. URL normalization writes that group as 0.
  const data = new URL(`http://[${ip}]`).hostname.slice(1, -1);
  return { type: "AAAA", ttl: TTL_S, data };
}

/** Builds the SOA record. Only `minimum` (the negative caching TTL) matters; the other fields are for zone transfers. */
function soa(zone: string) {
  const times = { serial: 1, refresh: 3_600, retry: 600, expire: 86_400, minimum: TTL_S };
  const data: SoaData = { mname: zone, rname: `hostmaster.${zone}`, ...times };
  return { type: "SOA" as const, ttl: TTL_S, data };
}

function optRecord(extendedRcode: number): Buffer {
  const none = { ednsVersion: 0, flags: 0, flag_do: false, options: [] };
  return bytesOf({ type: "OPT", name: ".", udpPayloadSize: OWN_UDP_BYTES, extendedRcode, ...none });
}

function pointingTo(offset: number, content: Content): Buffer {
  const pointer = Buffer.alloc(2);
  pointer.writeUInt16BE(POINTER | (offset & MAX_POINTER));
  // Encodes the record with the one-byte root name, and replaces that byte with the pointer.
  return Buffer.concat([pointer, bytesOf({ name: ".", ...content } as Answer).subarray(1)]);
}

function bytesOf(record: Answer): Buffer {
  const packet: Packet = { answers: [record] };
  return encode(packet).subarray(HEADER_BYTES);
}
