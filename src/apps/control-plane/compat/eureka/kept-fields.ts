import { z } from "zod";
import type { Endpoint } from "../../../../shared/core/endpoint.ts";
import { decodeEurekaMetadata } from "../../../../shared/core/eureka-metadata.ts";
import { parseJsonOrUndefined } from "../../../../shared/core/parse-json.ts";
import { type EurekaFields, eurekaFieldsSchema } from "./fields.ts";
import { decodeEurekaNative } from "./native.ts";

const keptSchema = z.compile(eurekaFieldsSchema);

/**
 * Returns the client's fields that differ from the derived defaults in `own`; the others are `undefined`. Written field
 * by field, because a loop over the names costs a sixth of a registration's time.
 */
export function nonDefaultEurekaFields(
  said: EurekaFields,
  application: string,
  own: EurekaFields,
): Record<Exclude<keyof EurekaFields, "metadata" | "lastDirtyTimestamp">, unknown> {
  const { dataCenterInfo: center, leaseInfo: lease, status } = said;
  const isOwnCenter = center?.name === own.dataCenterInfo?.name && center?.metadata === undefined;
  const isOwnLease =
    lease?.durationInSecs === own.leaseInfo?.durationInSecs &&
    lease?.renewalIntervalInSecs === own.leaseInfo?.renewalIntervalInSecs;
  return {
    instanceId: unlessOwn(said.instanceId, own.instanceId),
    app: unlessOwn(application.toUpperCase(), own.app),
    appGroupName: said.appGroupName,
    asgName: said.asgName,
    hostName: unlessOwn(said.hostName, own.hostName),
    ipAddr: unlessOwn(said.ipAddr, own.ipAddr),
    port: unlessOwnPort(said.port, own.port),
    securePort: unlessOwnPort(said.securePort, own.securePort),
    vipAddress: unlessOwn(said.vipAddress, own.vipAddress),
    secureVipAddress: unlessOwn(said.secureVipAddress, own.secureVipAddress),
    homePageUrl: said.homePageUrl,
    statusPageUrl: said.statusPageUrl,
    healthCheckUrl: said.healthCheckUrl,
    secureHealthCheckUrl: said.secureHealthCheckUrl,
    countryId: unlessOwn(said.countryId, own.countryId),
    dataCenterInfo: isOwnCenter ? undefined : center,
    leaseInfo: isOwnLease ? undefined : lease,
    status: status === "UP" || status === "DOWN" ? undefined : status,
  };
}

function unlessOwn<Value>(said: Value, own: Value): Value | undefined {
  return said === own ? undefined : said;
}

function unlessOwnPort(
  said: EurekaFields["port"],
  own: EurekaFields["port"],
): EurekaFields["port"] {
  return said?.$ === own?.$ && said?.["@enabled"] === own?.["@enabled"] ? undefined : said;
}

/** The reverse of `encodeEurekaMetadata`. Also accepts instances that were not registered through Eureka. */
export function splitEurekaMetadata({ metadata, native }: Pick<Endpoint, "metadata" | "native">): {
  readonly pairs: Readonly<Record<string, string>>;
  readonly kept: Omit<EurekaFields, "metadata">;
  /** 0 when the client gave no `lastDirtyTimestamp`. */
  readonly dirtyMs: number;
} {
  const { dirtyMs, overflow } = decodeEurekaNative(native);
  const { pairs, text } = decodeEurekaMetadata(metadata);
  const { metadata: others, ...kept } = (overflow as EurekaFields | undefined) ?? fieldsIn(text);
  return { pairs: { ...pairs, ...others }, kept, dirtyMs };
}

/** Validates the stored fields like a request, because any Weir client can write this metadata. */
function fieldsIn(text: string): EurekaFields {
  if (text === "") return {};
  return keptSchema.safeParse(parseJsonOrUndefined(text)).data ?? {};
}
