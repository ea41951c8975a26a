import type { Endpoint, EndpointState } from "../../../../core/model/endpoint.ts";
import { hlcWallMs } from "../../../../core/registry/hlc.ts";
import type { Fields, Status } from "./fields.ts";
import { splitMetadata } from "./kept-fields.ts";
import { applicationOf } from "./names.ts";

/** The name of the port that takes TLS; the first other one is for plain requests. */
export const SECURE_PORT = "https";

/** The ports that clients read when neither is set. */
const USUAL_PORT = 80;
const USUAL_SECURE_PORT = 443;

/** An instance as Eureka's clients read it. */
export type Entry = ReturnType<typeof entryOf>;

export function entryOf(service: string, endpoint: Endpoint) {
  const { pairs, kept, dirtyMs } = splitMetadata(endpoint);
  const { dataCenterInfo, ...fields } = Object.assign(ownFields(service, endpoint), kept);
  const { zone } = endpoint.locality;
  const sinceMs = String(hlcWallMs(endpoint.firstRegistered ?? 0));
  return {
    ...fields,
    status: statusOf(endpoint),
    overriddenstatus: endpoint.state === "draining" ? "OUT_OF_SERVICE" : "UNKNOWN",
    dataCenterInfo: { "@class": CLASSES[dataCenterInfo.name], ...dataCenterInfo },
    // Spring's clients prefer instances with their own zone here.
    metadata: zone === "" ? pairs : { zone, ...pairs },
    isCoordinatingDiscoveryServer: "false",
    lastUpdatedTimestamp: sinceMs,
    lastDirtyTimestamp: dirtyMs > 0 ? String(dirtyMs) : sinceMs,
    // The list is the answer to `apps/delta` as well: see `application-list.ts`.
    actionType: "ADDED",
  };
}

/** Java's classes of data centers. */
const CLASSES = {
  MyOwn: "com.netflix.appinfo.InstanceInfo$DefaultDataCenterInfo",
  Netflix: "com.netflix.appinfo.InstanceInfo$DefaultDataCenterInfo",
  Amazon: "com.netflix.appinfo.AmazonInfo",
} as const;

/** What an instance's own fields say in Eureka's terms; a client's other values are kept in its metadata. */
export function ownFields(
  service: string,
  { id, address, ports }: Pick<Endpoint, "id" | "address" | "ports">,
) {
  const secure = ports.find(({ name }) => name === SECURE_PORT);
  const plain = ports.find((port) => port !== secure);
  return {
    instanceId: id as string,
    app: applicationOf(service),
    hostName: address.value,
    ipAddr: address.value,
    port: { $: plain?.port ?? USUAL_PORT, "@enabled": String(plain !== undefined) },
    securePort: { $: secure?.port ?? USUAL_SECURE_PORT, "@enabled": String(secure !== undefined) },
    vipAddress: service,
    secureVipAddress: service,
    countryId: 1,
    dataCenterInfo: { name: "MyOwn" },
    leaseInfo: { renewalIntervalInSecs: 30, durationInSecs: 90 },
  } satisfies Fields;
}

const STATUS: Readonly<Record<EndpointState, Status>> = {
  healthy: "UP",
  suspect: "UP",
  unhealthy: "DOWN",
  draining: "OUT_OF_SERVICE",
};

export function statusOf(endpoint: Endpoint): Status {
  const { state, weight } = endpoint;
  if (weight === 0) return "OUT_OF_SERVICE";
  // What the instance itself said is more exact.
  const said = state === "unhealthy" ? splitMetadata(endpoint).kept.status : undefined;
  return said ?? STATUS[state];
}
