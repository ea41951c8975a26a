import { isBehindAgent } from "../../../shared/core/agent-labels.ts";
import { DEFAULT_WEIGHT, type Port } from "../../../shared/core/instance.ts";
import { isJsonObject } from "../../../shared/core/parse-json.ts";
import { curatorNode, payloadMetadataOf } from "./curator-formats.ts";
import {
  type EntryFormat,
  isPortNumber,
  jsonObject,
  jsonValue,
  labelsToExport,
  portNumbersOf,
  readMetadata,
  readWeight,
  validHostPort,
  WATCHING_CLIENT_MS,
  withDistinctNames,
} from "./stored-instance.ts";

export const DUBBO_PAYLOAD = "org.apache.dubbo.registry.zookeeper.ZookeeperInstance";

const REVISION = "dubbo.metadata.revision";
const ENDPOINTS = "dubbo.endpoints";
const METADATA_SERVICE = "dubbo.metadata-service.url-params";
const STORAGE = "dubbo.metadata.storage-type";

/** Consumers use an instance's metadata as call parameters, and parse these ones as integers. */
const INTEGER_PARAMETERS = ["connections", "retries", "timeout", "timestamp", "warmup"];

interface DubboEndpoint {
  readonly port: number;
  readonly protocol: string;
}

/**
 * Dubbo's application-level discovery. A node lists no interfaces: a consumer asks any provider of the node's revision
 * for them. The mirror therefore never borrows a revision from another node, because a provider that cannot answer for
 * that revision would hide the real providers.
 * Source: Dubbo 3.3.6, CuratorFrameworkUtils, ServiceInstancesChangedListener, InstanceAddressURL and
 * StandardMetadataServiceURLBuilder.
 */
export const DUBBO_FORMAT: EntryFormat = {
  name: "dubbo",
  traffic: "tcp",
  prefix: "",
  // After ten changes, a consumer applies at most one change every 5 s. Source: RegistryNotifier.
  clientCacheMs: 5_000 + WATCHING_CLIENT_MS,
  // Depends on `enable-empty-protection` in each consumer, which the mirror cannot see.
  isEmptyListIgnored: true,
  read(value) {
    const node = jsonObject(value);
    const place = validHostPort(node?.["address"], node?.["port"]);
    if (place === undefined) return undefined;
    const pairs = payloadMetadataOf(node);
    const endpoints = endpointsIn(pairs[ENDPOINTS]) ?? [{ port: place.port, protocol: "dubbo" }];
    return {
      ...place,
      ...readMetadata(pairs),
      ports: withDistinctNames(endpoints.map(portOf)),
      weight: readWeight(pairs) ?? DEFAULT_WEIGHT,
      isDown: !isRevision(pairs[REVISION]),
    };
  },
  whyUnwritable(instance) {
    const { metadata } = instance;
    const needs = (label: string): string =>
      `Dubbo's consumers need a valid label ${label}; copy it from the provider's own node`;
    if (!isRevision(metadata.get(REVISION))) return needs(REVISION);
    const endpoints = endpointsIn(metadata.get(ENDPOINTS));
    if (endpoints === undefined) return needs(ENDPOINTS);
    if (!endpoints.some(({ port }) => portNumbersOf(instance).includes(port)))
      return isBehindAgent(instance)
        ? "Dubbo's consumers call the provider's own port; start its agent with --inbound none"
        : `the label ${ENDPOINTS} names none of the instance's ports`;
    if (metadata.get(STORAGE) !== "remote" && !isMetadataService(metadata.get(METADATA_SERVICE)))
      return needs(METADATA_SERVICE);
    const invalid = INTEGER_PARAMETERS.find((key) => !/^-?\d+$/.test(metadata.get(key) ?? "0"));
    return invalid && `Dubbo's consumers read the label ${invalid} as an integer`;
  },
  write(instance, name, service) {
    const numbers = endpointsIn(instance.metadata.get(ENDPOINTS))?.map(({ port }) => port);
    const port = portNumbersOf(instance).find((one) => numbers?.includes(one)) ?? instance.port;
    const metadata = labelsToExport(instance);
    const payload = { "@class": DUBBO_PAYLOAD, id: name, name: service, metadata };
    return curatorNode({ ...instance, port, isTls: false }, name, service, payload);
  },
};

/** Consumers skip an instance whose revision is missing or `0`. */
function isRevision(value: unknown): boolean {
  return typeof value === "string" && value !== "" && value !== "0";
}

function isMetadataService(text = ""): boolean {
  const parameters = jsonObject(text) ?? {};
  const { port, protocol } = parameters;
  const areTexts = Object.values(parameters).every((one) => typeof one === "string");
  return areTexts && protocol !== undefined && /^\d{1,5}$/.test(String(port));
}

function endpointsIn(text: unknown): readonly DubboEndpoint[] | undefined {
  const list = typeof text === "string" ? jsonValue(text) : undefined;
  return Array.isArray(list) && list.length > 0 && list.every(isEndpoint) ? list : undefined;
}

function isEndpoint(value: unknown): value is DubboEndpoint {
  return (
    isJsonObject(value) && isPortNumber(value["port"]) && typeof value["protocol"] === "string"
  );
}

function portOf({ port, protocol }: DubboEndpoint): Port {
  if (protocol === "tri" || protocol === "grpc") return { name: "http", port, protocol: "http2" };
  if (protocol === "rest") return { name: "http", port, protocol: "http1" };
  return { name: "dubbo", port, protocol: "tcp" };
}
