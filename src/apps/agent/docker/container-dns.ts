import { MESH_DOMAIN, meshServiceOf } from "../../../routing/core/match.ts";
import { hostOf } from "../../../shared/core/host-port.ts";
import { type ServiceKey, serviceKey, splitServiceKey } from "../../../shared/core/names.ts";
import type { DnsAnswer } from "../../../shared/dns/core/dns-message.ts";
import type { DnsHandler } from "../../../shared/dns/dns-listener.ts";
import { type DnsQuery, parseDnsQuery } from "../../../shared/dns/dns-query.ts";
import { encodeDnsResponse } from "../../../shared/dns/dns-response.ts";
import { type Container, mayMeanOutsideName } from "./core/container.ts";
import { type BridgeSubnet, isContainerAddress } from "./core/subnet.ts";
import { forwardDnsQuery } from "./io/forward-dns.ts";

/** Limits the sockets of forwarded queries. Mesh names are counted separately, so they resolve while outside DNS hangs. */
const MAX_PENDING = 1_000;

export interface ContainerDnsOptions {
  readonly subnet: BridgeSubnet;
  /** The DNS servers for names outside the mesh. */
  readonly nameServers: () => readonly string[];
  /** Returns the service of the container with this address. */
  serviceAt(address: string): Promise<ServiceKey | undefined>;
  containerAt(address: string): Container | undefined;
  /** Returns `undefined` if the service is unknown. */
  addressOf(service: ServiceKey): Promise<string | undefined>;
  /** Whether an unknown service certainly does not exist. */
  isCurrent(service: ServiceKey): boolean;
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
    const { serviceAt, containerAt, addressOf, isCurrent } = this.#options;
    const caller = await serviceAt(source);
    const called =
      caller && meshServiceOf(query.name.toLowerCase(), splitServiceKey(caller).namespace);
    if (!called) return encode(query, "NXDOMAIN", MESH_DOMAIN);
    const service = serviceKey(called.namespace, called.service);
    const ip = await addressOf(service);
    if (ip)
      return encode(query, "NOERROR", MESH_DOMAIN, query.type === "A" ? [{ type: "A", ip }] : []);
    const container = containerAt(source);
    return isCurrent(service) || (container && mayMeanOutsideName(container, query.name))
      ? encode(query, "NXDOMAIN", MESH_DOMAIN)
      : encode(query, "SERVFAIL");
  }
}

function encode(
  query: DnsQuery,
  code: DnsAnswer["code"],
  zone?: string,
  records: DnsAnswer["records"] = [],
): Buffer {
  // One address always fits into the smallest UDP response.
  return encodeDnsResponse(query, { code, zone, records }, { maxBytes: 512, asksAgain: true });
}
