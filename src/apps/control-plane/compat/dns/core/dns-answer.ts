import type { ServiceKey } from "../../../../../core/model/names.ts";
import type { Random } from "../../../../../core/model/random.ts";
import { chosenEndpoints, type DnsEndpoint } from "./dns-endpoint.ts";
import { instanceName, readDnsName } from "./dns-name.ts";

/** How a question is answered. Source: RFC 1035, 4.1.1. */
export type DnsCode = "NOERROR" | "FORMERR" | "SERVFAIL" | "NXDOMAIN" | "NOTIMP" | "REFUSED";

/** A record of the name that was asked for. */
export type DnsRecord =
  | { readonly type: "A" | "AAAA"; readonly ip: string }
  | { readonly type: "CNAME"; readonly target: string }
  | { readonly type: "SOA" | "NS" }
  | SrvRecord;

export interface SrvRecord {
  readonly type: "SRV";
  readonly priority: number;
  /** 1..65535: clients send nothing to one with 0. */
  readonly weight: number;
  readonly port: number;
  readonly target: string;
  /** The address of `target`; `undefined` for a host name, which others resolve. */
  readonly ip: string | undefined;
}

export interface DnsAnswer {
  readonly code: DnsCode;
  /** Ours that holds the name; `undefined` for others'. */
  readonly zone: string | undefined;
  /** In the order in which clients should try them, without duplicates. */
  readonly records: readonly DnsRecord[];
}

/** What answers are made of. */
export interface DnsSource {
  /** Empty for an unknown service. */
  list(service: ServiceKey): readonly DnsEndpoint[];
  /** Whether what is not listed does not exist. */
  readonly isComplete: boolean;
  isIp(text: string): boolean;
  readonly random: Random;
}

/**
 * HAProxy divides weights by 256 and rounds up: so instances keep the proportions of their registered weights there. Seen
 * with version 2.6.
 */
const WEIGHT_UNIT = 256;
const MAX_WEIGHT = 65_535;

/**
 * Answers a question about a service, an instance or a zone.
 * @param text the name in any case, without a trailing dot
 * @param type `A`, `SRV`...
 */
export function answerTo(text: string, type: string, source: DnsSource): DnsAnswer {
  const name = readDnsName(text, source.isIp);
  if (name === undefined) return { code: "REFUSED", zone: undefined, records: [] };
  const { zone } = name;
  switch (name.kind) {
    case "zone":
      return { code: "NOERROR", zone, records: type === "SOA" || type === "NS" ? [{ type }] : [] };
    case "address":
      return { code: "NOERROR", zone, records: ofType(type, [name.ip]) };
    case "unknown":
      return { code: "NXDOMAIN", zone, records: [] };
    case "service": {
      const hashed = name.hashed === undefined ? [] : source.list(name.hashed);
      const chosen = chosenEndpoints(
        hashed.length > 0 ? hashed : source.list(name.service),
        name.tag,
        source.random,
      );
      // Clients give up a name that does not exist, and its instances may still be coming back.
      const nothing = source.isComplete ? "NXDOMAIN" : "SERVFAIL";
      const records = type === "SRV" ? srvRecords(chosen, zone) : addresses(chosen, type);
      return { code: chosen.length === 0 ? nothing : "NOERROR", zone, records };
    }
  }
}

/** Of those that serve first only: an address cannot say that it is a backup's. */
function addresses(chosen: readonly DnsEndpoint[], type: string): DnsRecord[] {
  const first = chosen.filter(({ priority }) => priority === chosen[0]?.priority);
  const ips = first.filter(({ isIp }) => isIp).map(({ host }) => host);
  const [named] = first;
  // Next to a CNAME there may be nothing else. Source: RFC 1034, 3.6.2.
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
  const unit = Math.min(WEIGHT_UNIT, MAX_WEIGHT / heaviest);
  const records = new Map<string, SrvRecord>();
  for (const { host, isIp, port, priority, weight } of chosen) {
    const target = isIp ? instanceName(host, port, zone) : host;
    const place = `${target}:${port}`;
    if (records.has(place)) continue;
    const scaled = Math.max(1, Math.floor(weight * unit));
    const ip = isIp ? host : undefined;
    records.set(place, { type: "SRV", priority, weight: scaled, port, target, ip });
  }
  return [...records.values()];
}
