import { isIP } from "node:net";
import type { RegistryService } from "../../../../../api/registry-service.ts";
import type { ReaderPlace } from "../../../../../discovery/core/reader-places.ts";
import type { ServiceView } from "../../../../../discovery/core/service-view.ts";
import { oncePerVersion } from "../../../../../discovery/version-cache.ts";
import { compiledRulesOf } from "../../../../../discovery/view-rules.ts";
import { CONSUL_SERVER_PORT } from "../../../../../shared/core/consul-names.ts";
import type { EventCounter } from "../../../../../shared/core/event-counter.ts";
import { hostOf } from "../../../../../shared/core/host-port.ts";
import { DEFAULT_WEIGHT } from "../../../../../shared/core/instance.ts";
import { MeshError } from "../../../../../shared/core/mesh-error.ts";
import type { ServiceKey } from "../../../../../shared/core/names.ts";
import type { DnsAnswer, DnsResponseCode } from "../../../../../shared/dns/core/dns-message.ts";
import { type DnsQuery, parseDnsQuery } from "../../../../../shared/dns/dns-query.ts";
import {
  type DnsResponseLimit,
  encodeDnsResponse,
} from "../../../../../shared/dns/dns-response.ts";
import type { ReplicaAddress } from "../../../../../shared/grpc/client/destination.ts";
import { isMissingService } from "../../../missing-service.ts";
import type { OwnDatacenter } from "../../datacenter.ts";
import { answerDnsQuestion } from "../core/dns-answer.ts";
import { type DnsEndpoint, toDnsEndpoints } from "../core/dns-endpoint.ts";

/** The maximum UDP message size for a client without EDNS. Source: RFC 1035, 4.2.1. */
const PLAIN_UDP_BYTES = 512;

/** HAProxy's manual advises against larger responses, which would also aid amplification attacks. */
const MAX_UDP_BYTES = 8_192;

/** DNS over TCP has a 16-bit length prefix. */
const TCP_ROOM: DnsResponseLimit = { maxBytes: 65_535, asksAgain: false };

/**
 * The EDNS payload sizes by which HAProxy is recognized, from its manual (default first). 4,096 is omitted because
 * Prometheus also uses that size. HAProxy never retries over TCP: it accepts a truncated SRV response, but treats a
 * truncated address response as a failure (seen with 2.6).
 */
const HAPROXY_UDP_BYTES: ReadonlySet<number | undefined> = new Set([512, 8_192, 65_535]);

type DnsRegistry = Pick<RegistryService, "placeOf" | "resolve" | "reading" | "knowledge">;

type ListReplicas = () => readonly ReplicaAddress[];

/** Consul's service name for its own servers. Weir lists its replicas under this name. */
const SERVERS = "default/consul";

/** The number of cached lists for one service. Clients can ask for any tag. */
const MAX_CACHED_TAGS = 64;

export class DnsResponder {
  readonly #registry: DnsRegistry;
  readonly #answers: EventCounter<DnsResponseCode>;
  readonly #datacenter: OwnDatacenter;
  readonly #replicas: ListReplicas;
  readonly #listsOf = oncePerVersion(() => new Map<string, readonly DnsEndpoint[]>());

  constructor(
    registry: DnsRegistry,
    answers: EventCounter<DnsResponseCode>,
    datacenter: OwnDatacenter,
    replicas: ListReplicas = () => [],
  ) {
    this.#datacenter = datacenter;
    this.#replicas = replicas;
    this.#registry = registry;
    this.#answers = answers;
  }

  /** @param peer the client's `host:port` @returns `undefined` if the message is not a query */
  respond(message: Buffer, peer: string, transport: "udp" | "tcp"): Buffer | undefined {
    const query = parseDnsQuery(message);
    if (query === undefined) return undefined;
    const room = transport === "tcp" ? TCP_ROOM : udpRoom(query);
    try {
      return this.#write(query, this.#answer(query, peer), room);
    } catch (error) {
      const isRefused = error instanceof MeshError;
      if (!isRefused) {
        const text = error instanceof Error ? (error.stack ?? error.message) : String(error);
        process.emitWarning(`an answer by DNS failed unexpectedly: ${text}`);
      }
      return this.#write(query, failure(isRefused ? "REFUSED" : "SERVFAIL"), room);
    }
  }

  /** Builds a REFUSED response for a client over the connection limit, so that it tries another server immediately. */
  refuse(message: Buffer): Buffer | undefined {
    const query = parseDnsQuery(message);
    return query && this.#write(query, failure("REFUSED"), TCP_ROOM);
  }

  #write(query: DnsQuery, answer: DnsAnswer, room: DnsResponseLimit): Buffer {
    const response = encodeDnsResponse(query, answer, room);
    this.#answers.add(answer.code);
    return response;
  }

  #answer({ name, type, refusal }: DnsQuery, peer: string): DnsAnswer {
    if (refusal !== undefined) return failure(refusal);
    return answerDnsQuestion(name, type, {
      list: (service, tag) => this.#endpointsOf(service, tag, peer),
      isComplete: this.#registry.knowledge.canDenyExistence,
      isIp: (text) => isIP(text) !== 0,
      isOwnDatacenter: (asked) => this.#datacenter.whyRefused(asked) === undefined,
      random: Math.random,
    });
  }

  #endpointsOf(service: ServiceKey, tag: string, peer: string): readonly DnsEndpoint[] {
    try {
      const caller = { name: "dns", peer, port: "dns" } as const;
      const { view } = this.#registry.resolve(caller, service);
      // An empty list causes SERVFAIL, so the resolver tries another server instead of using an incomplete list.
      if (!this.#registry.knowledge.canServe) return [];
      this.#registry.reading({ kind: "dns", caller }, service)();
      return this.#listOf(view, tag, this.#registry.placeOf(caller));
    } catch (error) {
      if (isMissingService(error)) return service === SERVERS && tag === "" ? this.#servers() : [];
      throw error;
    }
  }

  #listOf(view: ServiceView, tag: string, place: ReaderPlace): readonly DnsEndpoint[] {
    const byTag = this.#listsOf(view);
    if (byTag.size > MAX_CACHED_TAGS) byTag.clear();
    const key = `${place.name} ${tag}`;
    return byTag.getOrInsertComputed(key, () =>
      toDnsEndpoints(view.endpoints().filter(place.reaches), compiledRulesOf(view).rules, tag),
    );
  }

  #servers(): DnsEndpoint[] {
    const hosts = this.#replicas().map(({ address }) => hostOf(address));
    const server = { port: CONSUL_SERVER_PORT, weight: DEFAULT_WEIGHT, priority: 0 };
    return (hosts.length > 0 ? hosts : ["127.0.0.1"]).map((host) => ({
      ...server,
      host,
      isIp: isIP(host) !== 0,
    }));
  }
}

function udpRoom({ udpBytes, type }: DnsQuery): DnsResponseLimit {
  const wanted = Math.max(PLAIN_UDP_BYTES, udpBytes ?? 0);
  return {
    maxBytes: Math.min(MAX_UDP_BYTES, wanted),
    asksAgain: type === "SRV" || !HAPROXY_UDP_BYTES.has(udpBytes),
  };
}

function failure(code: DnsResponseCode): DnsAnswer {
  return { code, zone: undefined, records: [] };
}
