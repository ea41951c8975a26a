import { formatAddress, NO_METADATA } from "../../../shared/core/instance.ts";
import { CONSUL_FORMAT } from "./consul-format.ts";
import { EUREKA_FORMAT } from "./eureka-format.ts";
import {
  addressOf,
  type EntryFormat,
  isObject,
  jsonObject,
  parseStoredHostPort,
  toWeirMetadata,
  validHostPort,
} from "./stored-instance.ts";

/**
 * The format of grpc-go's etcd resolver. `Metadata` is not written, because grpc-go compares it, and some releases
 * panic if it is an object (grpc-go issue 8225).
 * Source: go.etcd.io/etcd/client/v3/naming.
 */
const GRPC_GO: EntryFormat = {
  traffic: "grpc",
  prefix: "",
  read(value) {
    const entry = jsonObject(value);
    const place = parseStoredHostPort(entry?.["Addr"]);
    return place && { ...place, metadata: toWeirMetadata(entry?.["Metadata"]) };
  },
  write: ({ host, port }) => JSON.stringify({ Op: 0, Addr: formatAddress(addressOf(host), port) }),
};

/**
 * The format of Apache Curator's service discovery. The payload is null, because each reader expects its own class but
 * accepts null. Old readers reject unknown fields.
 * Source: curator-x-discovery, ServiceInstance.
 */
const CURATOR: EntryFormat = {
  traffic: "http",
  prefix: "",
  read(value) {
    const entry = jsonObject(value);
    const place = validHostPort(entry?.["address"], entry?.["port"] ?? entry?.["sslPort"]);
    return place && { ...place, metadata: toWeirMetadata(entry?.["payload"]) };
  },
  write: ({ host, port }, name, service) =>
    JSON.stringify({
      name: service,
      id: name,
      address: host,
      port,
      sslPort: null,
      payload: null,
      registrationTimeUTC: 0,
      serviceType: "DYNAMIC",
      uriSpec: null,
    }),
};

/**
 * The format of Finagle's serversets, which Prometheus also reads. Source: com.twitter.serverset, and Prometheus'
 * discovery/zookeeper.
 */
const SERVERSET: EntryFormat = {
  traffic: "http",
  prefix: "member_",
  read(value) {
    const entry = jsonObject(value);
    const endpoint = entry?.["serviceEndpoint"];
    const isAlive = (entry?.["status"] ?? "ALIVE") === "ALIVE";
    const place = isObject(endpoint) && validHostPort(endpoint["host"], endpoint["port"]);
    return place && isAlive ? { ...place, metadata: NO_METADATA } : undefined;
  },
  write: ({ host, port }) =>
    JSON.stringify({
      serviceEndpoint: { host, port },
      additionalEndpoints: {},
      status: "ALIVE",
      shard: 0,
    }),
};

/** The entry formats, by the name that selects them on the command line. */
export const ENTRY_FORMATS = {
  "grpc-go": GRPC_GO,
  curator: CURATOR,
  serverset: SERVERSET,
  consul: CONSUL_FORMAT,
  eureka: EUREKA_FORMAT,
} as const;

export type EntryFormatName = keyof typeof ENTRY_FORMATS;
