import {
  DEFAULT_WEIGHT,
  formatAddress,
  type Port,
  type Protocol,
} from "../../../shared/core/instance.ts";
import { isTlsPort } from "../../../shared/core/mirrored-instance.ts";
import { isJsonObject } from "../../../shared/core/parse-json.ts";
import {
  addressOf,
  type EntryFormat,
  type InstanceHostPort,
  jsonObject,
  labelsToExport,
  parseStoredHostPort,
  readMetadata,
  readWeight,
  type StoredInstance,
  WATCHING_CLIENT_MS,
  withDistinctNames,
} from "./stored-instance.ts";

const ENDPOINT = /^(http|grpc)(s?):\/\/([^/?]+)/;

const SCHEMES: Partial<Record<Protocol, string>> = { http1: "http", grpc: "grpc", http2: "grpc" };

/**
 * A client skips entries with another `name`, and fails on the whole list if a metadata value is not a string.
 * Source: Kratos 2.8.3, registry.ServiceInstance, internal/endpoint and selector.NewNode; contrib/registry/etcd.
 */
export const KRATOS_FORMAT: EntryFormat = {
  name: "kratos",
  traffic: "grpc",
  prefix: "",
  clientCacheMs: WATCHING_CLIENT_MS,
  // Source: transport/grpc/resolver/discovery and transport/http/resolver.go.
  isEmptyListIgnored: true,
  read(value) {
    const { endpoints, metadata, version } = jsonObject(value) ?? {};
    const parsed = (Array.isArray(endpoints) ? endpoints : []).flatMap(parseEndpoint);
    // Agents choose the first suitable port, so the plaintext ports come first.
    const all = parsed.toSorted((a, b) => Number(isTlsPort(a)) - Number(isTlsPort(b)));
    const [first] = all;
    if (first === undefined) return undefined;
    const ports = all.flatMap(({ host, ...port }) => (host === first.host ? [port] : []));
    const pairs = isJsonObject(metadata) ? metadata : {};
    return {
      host: first.host,
      port: first.port,
      isTls: isTlsPort(first),
      ports: withDistinctNames(ports),
      weight: readWeight(pairs) ?? DEFAULT_WEIGHT,
      ...readMetadata(version ? Object.assign({ version }, pairs, { version }) : pairs),
    };
  },
  whyUnwritable: (instance) =>
    endpointsOf(instance).length === 0 ? "Kratos' clients need an HTTP or gRPC port" : undefined,
  write(instance, id, name) {
    const { version = "", ...metadata } = labelsToExport(instance);
    return JSON.stringify({ id, name, version, metadata, endpoints: endpointsOf(instance) });
  },
};

function parseEndpoint(text: unknown): (InstanceHostPort & Port)[] {
  if (typeof text !== "string") return [];
  const [, scheme, secure, authority] = ENDPOINT.exec(text) ?? [];
  const place = parseStoredHostPort(authority);
  const protocol = scheme === "grpc" ? "grpc" : "http1";
  return place === undefined ? [] : [{ ...place, name: `${scheme}${secure}`, protocol }];
}

function endpointsOf({ host, port, ports }: StoredInstance): string[] {
  const all: readonly Port[] = ports ?? [{ name: "grpc", port, protocol: "grpc" }];
  return all.flatMap((one) => {
    const scheme = isTlsPort(one) ? one.name : SCHEMES[one.protocol];
    return scheme === undefined ? [] : [`${scheme}://${formatAddress(addressOf(host), one.port)}`];
  });
}
