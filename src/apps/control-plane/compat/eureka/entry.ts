import { hlcWallMs } from "../../../../registry/core/hlc.ts";
import type { Endpoint, EndpointState } from "../../../../shared/core/endpoint.ts";
import type { EurekaFields, EurekaStatus } from "./fields.ts";
import { splitEurekaMetadata } from "./kept-fields.ts";
import { eurekaAppNameOf } from "./names.ts";

/** The name of an instance's TLS port. The first port with another name is the plaintext port. */
export const SECURE_PORT = "https";

/** The port numbers reported for a disabled plaintext or TLS port. */
const USUAL_PORT = 80;
const USUAL_SECURE_PORT = 443;

export type EurekaInstance = ReturnType<typeof toEurekaInstance>;

export function toEurekaInstance(service: string, endpoint: Endpoint) {
  const { pairs, kept, dirtyMs } = splitEurekaMetadata(endpoint);
  const { dataCenterInfo, ...fields } = Object.assign(defaultEurekaFields(service, endpoint), kept);
  const { zone } = endpoint.locality;
  const sinceMs = String(hlcWallMs(endpoint.firstRegistered ?? 0));
  return {
    ...fields,
    status: eurekaStatusOf(endpoint),
    overriddenstatus: endpoint.state === "draining" ? "OUT_OF_SERVICE" : "UNKNOWN",
    dataCenterInfo: { "@class": CLASSES[dataCenterInfo.name], ...dataCenterInfo },
    // Spring clients use the `zone` metadata to prefer instances in their own zone.
    metadata: zone === "" ? pairs : { zone, ...pairs },
    isCoordinatingDiscoveryServer: "false",
    lastUpdatedTimestamp: sinceMs,
    lastDirtyTimestamp: dirtyMs > 0 ? String(dirtyMs) : sinceMs,
    // Needed because `apps/delta` returns the same list; see `application-list.ts`.
    actionType: "ADDED",
  };
}

const CLASSES = {
  MyOwn: "com.netflix.appinfo.InstanceInfo$DefaultDataCenterInfo",
  Netflix: "com.netflix.appinfo.InstanceInfo$DefaultDataCenterInfo",
  Amazon: "com.netflix.appinfo.AmazonInfo",
} as const;

/** Derives the default Eureka fields from an instance. Values that a client set differently are stored in the metadata. */
export function defaultEurekaFields(
  service: string,
  { id, address, ports }: Pick<Endpoint, "id" | "address" | "ports">,
) {
  const secure = ports.find(({ name }) => name === SECURE_PORT);
  const plain = ports.find((port) => port !== secure);
  return {
    instanceId: id as string,
    app: eurekaAppNameOf(service),
    hostName: address.value,
    ipAddr: address.value,
    port: { $: plain?.port ?? USUAL_PORT, "@enabled": String(plain !== undefined) },
    securePort: { $: secure?.port ?? USUAL_SECURE_PORT, "@enabled": String(secure !== undefined) },
    vipAddress: service,
    secureVipAddress: service,
    countryId: 1,
    dataCenterInfo: { name: "MyOwn" },
    leaseInfo: { renewalIntervalInSecs: 30, durationInSecs: 90 },
  } satisfies EurekaFields;
}

const STATUS: Readonly<Record<EndpointState, EurekaStatus>> = {
  healthy: "UP",
  suspect: "UP",
  unhealthy: "DOWN",
  draining: "OUT_OF_SERVICE",
};

export function eurekaStatusOf(endpoint: Endpoint): EurekaStatus {
  const { state, weight } = endpoint;
  if (weight === 0) return "OUT_OF_SERVICE";
  // The status that the instance reported, such as `STARTING`, is more specific than `DOWN`.
  const said = state === "unhealthy" ? splitEurekaMetadata(endpoint).kept.status : undefined;
  return said ?? STATUS[state];
}
