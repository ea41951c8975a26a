import { formatAddress, NO_METADATA } from "../../../shared/core/instance.ts";
import { isJsonObject } from "../../../shared/core/parse-json.ts";
import { CONSUL_FORMAT } from "./consul-format.ts";
import { CURATOR_FORMAT, payloadOf, SPRING_FORMAT, SPRING_PAYLOAD } from "./curator-formats.ts";
import { DUBBO_FORMAT, DUBBO_PAYLOAD } from "./dubbo-format.ts";
import { EUREKA_FORMAT } from "./eureka-format.ts";
import { KRATOS_FORMAT } from "./kratos-format.ts";
import {
  addressOf,
  type EntryFormat,
  jsonObject,
  parseStoredHostPort,
  readMetadata,
  validHostPort,
  WATCHING_CLIENT_MS,
} from "./stored-instance.ts";

/**
 * The format of grpc-go's etcd resolver. `Metadata` is not written, because grpc-go compares it, and some releases
 * panic if it is an object (grpc-go issue 8225).
 * Source: go.etcd.io/etcd/client/v3/naming.
 */
const GRPC_GO: EntryFormat = {
  name: "grpc-go",
  clientCacheMs: WATCHING_CLIENT_MS,
  traffic: "grpc",
  prefix: "",
  read(value) {
    const entry = jsonObject(value);
    const place = parseStoredHostPort(entry?.["Addr"]);
    return place && { ...place, ...readMetadata(entry?.["Metadata"]) };
  },
  write: ({ host, port }) => JSON.stringify({ Op: 0, Addr: formatAddress(addressOf(host), port) }),
};

/**
 * The value is a bare address, and clients dial every value under the prefix.
 * Source: go-zero 1.11.0, core/discov/publisher.go and zrpc/resolver/internal/discovbuilder.go.
 */
const GO_ZERO: EntryFormat = {
  name: "go-zero",
  clientCacheMs: WATCHING_CLIENT_MS,
  traffic: "grpc",
  prefix: "",
  read(value) {
    const place = /^[\w.:[\]-]+$/.test(value) ? parseStoredHostPort(value) : undefined;
    return place && { ...place, metadata: NO_METADATA };
  },
  write: ({ host, port }) => formatAddress(addressOf(host), port),
};

/**
 * The format of Finagle's serversets, which Prometheus also reads. Source: com.twitter.serverset, and Prometheus'
 * discovery/zookeeper.
 */
const SERVERSET: EntryFormat = {
  name: "serverset",
  clientCacheMs: WATCHING_CLIENT_MS,
  traffic: "http",
  prefix: "member_",
  read(value) {
    const entry = jsonObject(value);
    const endpoint = entry?.["serviceEndpoint"];
    const isAlive = (entry?.["status"] ?? "ALIVE") === "ALIVE";
    const place = isJsonObject(endpoint) && validHostPort(endpoint["host"], endpoint["port"]);
    return place
      ? { ...place, metadata: NO_METADATA, ...(!isAlive && { isDown: true }) }
      : undefined;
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
  "go-zero": GO_ZERO,
  kratos: KRATOS_FORMAT,
  curator: CURATOR_FORMAT,
  spring: SPRING_FORMAT,
  dubbo: DUBBO_FORMAT,
  serverset: SERVERSET,
  consul: CONSUL_FORMAT,
  eureka: EUREKA_FORMAT,
} as const;

export type EntryFormatName = keyof typeof ENTRY_FORMATS;

/** The name prefix of entries that Weir wrote to an external registry. Mirrors never import such entries. */
export const MIRROR_ENTRY_PREFIX = "weir:";

const ETCD_FORMATS = [GRPC_GO, KRATOS_FORMAT, GO_ZERO];

/**
 * Returns the format of one entry; `undefined` if no format can read it.
 * @param configured any format of the entry's registry
 */
export function recognizeFormat(
  configured: EntryFormat,
  name: string,
  value: string,
): EntryFormat | undefined {
  return candidatesFor(configured, name, value).find(
    (format) => name.startsWith(format.prefix) && format.read(value) !== undefined,
  );
}

function candidatesFor(configured: EntryFormat, name: string, value: string): EntryFormat[] {
  if (configured.isSoleFormat) return [configured];
  if (ETCD_FORMATS.includes(configured)) {
    // go-zero names its keys with numbers. An address under another name may be an unrelated setting.
    const mayBeGoZero =
      configured === GO_ZERO || /^\d+$/.test(name) || name.startsWith(MIRROR_ENTRY_PREFIX);
    return ETCD_FORMATS.filter((format) => mayBeGoZero || format !== GO_ZERO);
  }
  const payloadClass = payloadOf(jsonObject(value))["@class"];
  if (payloadClass === SPRING_PAYLOAD) return [SPRING_FORMAT];
  return payloadClass === DUBBO_PAYLOAD ? [DUBBO_FORMAT] : [CURATOR_FORMAT, SERVERSET];
}
