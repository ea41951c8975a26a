/** Source: RFC 1035, 4.1.1. */
export type DnsResponseCode =
  "NOERROR" | "FORMERR" | "SERVFAIL" | "NXDOMAIN" | "NOTIMP" | "BADVERS" | "REFUSED";

export type DnsRecord =
  | { readonly type: "A" | "AAAA"; readonly ip: string }
  | { readonly type: "CNAME"; readonly target: string }
  | { readonly type: "SOA" | "NS" }
  | SrvRecord;

export interface SrvRecord {
  readonly type: "SRV";
  readonly priority: number;
  /** 1..65535. Never 0, because clients send no requests to a target with weight 0. */
  readonly weight: number;
  readonly port: number;
  readonly target: string;
  /** The address of `target`; `undefined` if `target` is an external host name. */
  readonly ip: string | undefined;
}

export interface DnsAnswer {
  readonly code: DnsResponseCode;
  /** The Weir zone that contains the name; `undefined` if the name is outside Weir's zones. */
  readonly zone: string | undefined;
  /** The records, without duplicates, in the order in which clients should try them. */
  readonly records: readonly DnsRecord[];
}
