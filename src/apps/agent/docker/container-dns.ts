import { MESH_DOMAIN } from "../../../routing/core/match.ts";
import { hostOf } from "../../../shared/core/host-port.ts";
import type { DnsAnswer } from "../../../shared/dns/core/dns-message.ts";
import type { DnsHandler } from "../../../shared/dns/dns-listener.ts";
import { type DnsQuery, parseDnsQuery } from "../../../shared/dns/dns-query.ts";
import { encodeDnsResponse } from "../../../shared/dns/dns-response.ts";
import type { NameAnswer } from "./container-names.ts";
import { type BridgeSubnet, isContainerAddress } from "./core/subnet.ts";
import { forwardDnsQuery } from "./io/forward-dns.ts";

/** Limits the sockets of forwarded queries. Mesh names are counted separately, so they resolve while outside DNS hangs. */
const MAX_PENDING = 1_000;

/** This many addresses always fit into the smallest UDP response. */
const MAX_ADDRESSES = 24;

export interface ContainerDnsOptions {
  readonly subnet: BridgeSubnet;
  /** The DNS servers for names outside the mesh. */
  readonly nameServers: () => readonly string[];
  /** @param name a mesh name in lower case */
  resolve(name: string, source: string): Promise<NameAnswer>;
}

/** Answers the containers' queries for mesh names, and forwards all other queries. */
export class ContainerDns implements DnsHandler {
  readonly #options: ContainerDnsOptions;
  readonly #pending = { mesh: 0, outside: 0 };

  constructor(options: ContainerDnsOptions) {
    this.#options = options;
  }

  async respond(
    message: Buffer,
    peer: string,
    transport: "udp" | "tcp",
  ): Promise<Buffer | undefined> {
    const { subnet, nameServers } = this.#options;
    const query = parseDnsQuery(message);
    if (query === undefined) return undefined;
    if (query.refusal !== undefined) return encode(query, query.refusal);
    const kind = query.name.toLowerCase().endsWith(`.${MESH_DOMAIN}`) ? "mesh" : "outside";
    if (!isContainerAddress(subnet, hostOf(peer)) || this.#pending[kind] >= MAX_PENDING)
      return encode(query, "REFUSED");
    this.#pending[kind]++;
    const response = await (kind === "mesh"
      ? this.#answer(query, hostOf(peer))
      : forwardDnsQuery(message, transport, nameServers())
    ).catch(() => undefined);
    this.#pending[kind]--;
    return response ?? encode(query, "SERVFAIL");
  }

  refuse(message: Buffer): Buffer | undefined {
    const query = parseDnsQuery(message);
    return query && encode(query, "REFUSED");
  }

  /** After NXDOMAIN, the resolver tries the name without the search domain, which finds containers outside the mesh. */
  async #answer(query: DnsQuery, source: string): Promise<Buffer> {
    const answer = await this.#options.resolve(query.name.toLowerCase(), source);
    if (answer === "unknown") return encode(query, "SERVFAIL");
    if (answer.length === 0) return encode(query, "NXDOMAIN", MESH_DOMAIN);
    const addresses = query.type === "A" ? answer.slice(0, MAX_ADDRESSES) : [];
    return encode(
      query,
      "NOERROR",
      MESH_DOMAIN,
      addresses.map((ip) => ({ type: "A", ip })),
    );
  }
}

function encode(
  query: DnsQuery,
  code: DnsAnswer["code"],
  zone?: string,
  records: DnsAnswer["records"] = [],
): Buffer {
  return encodeDnsResponse(query, { code, zone, records }, { maxBytes: 512, asksAgain: true });
}
