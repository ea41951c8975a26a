import { CACHING_READERS } from "../../../../../discovery/core/list-readers.ts";
import type { ServiceKey } from "../../../../../shared/core/names.ts";
import type { Random } from "../../../../../shared/core/random.ts";
import type {
  DnsAnswer,
  DnsRecord,
  SrvRecord,
} from "../../../../../shared/dns/core/dns-message.ts";
import { type DnsEndpoint, selectDnsEndpoints } from "./dns-endpoint.ts";
import { type DnsName, instanceDnsName, parseDnsName } from "./dns-name.ts";

export interface DnsAnswerInputs {
  /** Empty for an unknown service. @param tag `""` for all endpoints */
  list(service: ServiceKey, tag: string): readonly DnsEndpoint[];
  /** Whether the data is authoritative: a service that is not listed does not exist. */
  readonly isComplete: boolean;
  isIp(text: string): boolean;
  /** @param name `""` if the question names no datacenter */
  isOwnDatacenter(name: string): boolean;
  readonly random: Random;
}

/** Scales SRV weights, because HAProxy divides them by 256 and rounds up (seen with version 2.6). */
const WEIGHT_UNIT = 256;

/**
 * Answers a DNS question about a service, an instance or a zone.
 * @param text the queried name, case-insensitive and without a trailing dot
 * @param type the record type, such as `A` or `SRV`
 */
export function answerDnsQuestion(text: string, type: string, source: DnsAnswerInputs): DnsAnswer {
  const name = parseDnsName(text, source.isIp);
  if (name === undefined) return { code: "REFUSED", zone: undefined, records: [] };
  const { zone } = name;
  switch (name.kind) {
    case "zone":
      return { code: "NOERROR", zone, records: type === "SOA" || type === "NS" ? [{ type }] : [] };
    case "address":
      return { code: "NOERROR", zone, records: ofType(type, [name.ip]) };
    case "unknown":
      return { code: "NXDOMAIN", zone, records: [] };
    case "service":
      return serviceAnswer(name, type, source);
  }
}

function serviceAnswer(
  { zone, hashed, service, tag, datacenter = "" }: Extract<DnsName, { kind: "service" }>,
  type: string,
  source: DnsAnswerInputs,
): DnsAnswer {
  if (!source.isOwnDatacenter(datacenter)) return { code: "NXDOMAIN", zone, records: [] };
  const key = hashed !== undefined && source.list(hashed, "").length > 0 ? hashed : service;
  const chosen = selectDnsEndpoints(source.list(key, tag), source.random);
  // Clients treat NXDOMAIN as final, so SERVFAIL is returned while instances may still re-register.
  const nothing = source.isComplete ? "NXDOMAIN" : "SERVFAIL";
  const records = type === "SRV" ? srvRecords(chosen, zone) : addresses(chosen, type);
  return { code: chosen.length === 0 ? nothing : "NOERROR", zone, records };
}

/** Returns address records for the first priority level only, because these records cannot mark a backup or limit its share. */
function addresses(chosen: readonly DnsEndpoint[], type: string): DnsRecord[] {
  const first = chosen.filter(
    ({ priority, isOverflow }) => priority === chosen[0]?.priority && !isOverflow,
  );
  const ips = first.filter(({ isIp }) => isIp).map(({ host }) => host);
  const [named] = first;
  // A CNAME cannot coexist with other records. Source: RFC 1034, 3.6.2.
  if (ips.length > 0 || named === undefined) return ofType(type, ips);
  return type === "A" || type === "AAAA" ? [{ type: "CNAME", target: named.host }] : [];
}

function ofType(type: string, ips: readonly string[]): DnsRecord[] {
  if (type !== "A" && type !== "AAAA") return [];
  const ours = ips.filter((ip) => ip.includes(":") === (type === "AAAA"));
  return [...new Set(ours)].map((ip) => ({ type, ip }));
}

function srvRecords(chosen: readonly DnsEndpoint[], zone: string): SrvRecord[] {
  const heaviest = chosen.reduce((most, { weight }) => Math.max(most, weight), 1);
  const unit = Math.min(WEIGHT_UNIT, CACHING_READERS.dns.maxWeight / heaviest);
  const records = new Map<string, SrvRecord>();
  for (const { host, isIp, port, priority, weight } of chosen) {
    const target = isIp ? instanceDnsName(host, port, zone) : host;
    const place = `${target}:${port}`;
    if (records.has(place)) continue;
    const scaled = Math.max(1, Math.floor(weight * unit));
    const ip = isIp ? host : undefined;
    records.set(place, { type: "SRV", priority, weight: scaled, port, target, ip });
  }
  return [...records.values()];
}
