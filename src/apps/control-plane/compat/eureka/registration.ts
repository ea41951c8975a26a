import { z } from "zod";
import type { RegistryService } from "../../../../api/registry-service.ts";
import type { RegisterInput } from "../../../../registry/core/admission.ts";
import { parseRequest } from "../../../../shared/config/parse-request.ts";
import { encodeEurekaMetadata } from "../../../../shared/core/eureka-metadata.ts";
import { addMetadataWithinLimits } from "../../../../shared/core/fitting-metadata.ts";
import {
  type Address,
  DEFAULT_WEIGHT,
  type Instance,
  type Locality,
  NO_LOCALITY,
  type Port,
} from "../../../../shared/core/instance.ts";
import { checkJsonLimits } from "../../../../shared/core/json-limits.ts";
import { type RegistrationId, splitServiceKey } from "../../../../shared/core/names.ts";
import { checkAddress } from "../../../../shared/core/validate-address.ts";
import {
  checkLocality,
  MAX_LEASE_MS,
  MIN_LEASE_MS,
  type ValidInstance,
} from "../../../../shared/core/validate-instance.ts";
import { checkMetadata } from "../../../../shared/core/validate-metadata.ts";
import { invalidArgument } from "../../../../shared/core/violations.ts";
import { isIp, validInstance } from "../../../../shared/wire/instance.ts";
import { defaultEurekaFields, SECURE_PORT } from "./entry.ts";
import { type EurekaFields, eurekaFieldsSchema } from "./fields.ts";
import { nonDefaultEurekaFields } from "./kept-fields.ts";
import { eurekaServiceKeyOf, toInstanceId } from "./names.ts";
import { decodeEurekaNative, encodeEurekaNative, withOverrideRevision } from "./native.ts";

const bodySchema = z.compile(z.object({ instance: eurekaFieldsSchema }));

/** Eureka's default lease duration, in seconds. */
const USUAL_LEASE_S = 90;

/**
 * Parses a registration body of the form `{"instance": {...}}`.
 * @param application the application name from the path, which heartbeats also use
 * @throws MeshError INVALID_ARGUMENT that names the invalid fields
 */
export function parseEurekaRegistration(
  registry: RegistryService,
  namespace: string,
  application: string,
  body: string,
): RegisterInput {
  const fields = fieldsIn(body);
  const { hostName = "", ipAddr = "", leaseInfo, metadata = {}, status = "UP" } = fields;
  const leaseMs = 1_000 * (leaseInfo?.durationInSecs ?? USUAL_LEASE_S);
  const id = toInstanceId(idIn(fields));
  const key = eurekaServiceKeyOf(registry, namespace, application, id);
  const { service } = splitServiceKey(key);
  const dirtyMs = fields.lastDirtyTimestamp ?? 0;
  const holder = registry.holderOf(key, id);
  const present = holder?.instance;
  // As in Eureka, a registration older than the stored one counts only as a heartbeat.
  if (
    present !== undefined &&
    dirtyMs > 0 &&
    dirtyMs < decodeEurekaNative(present.native).dirtyMs
  ) {
    return {
      instance: { ...present, registrationId: "", generation: 0 } as ValidInstance,
      defaults: undefined,
    };
  }
  const address = addressOf(hostName, ipAddr);
  const ports = portsOf(fields);
  const kept = nonDefaultEurekaFields(
    fields,
    application,
    defaultEurekaFields(service, { id, address, ports }),
  );
  const joined = encodeEurekaMetadata(metadata, kept);
  const fits = checkMetadata(undefined, "", joined) === undefined;
  const instance: Instance = {
    namespace,
    service,
    id,
    address,
    ports,
    weight: DEFAULT_WEIGHT,
    priority: 0,
    locality: localityOf(metadata["zone"]),
    metadata: fits ? joined : addMetadataWithinLimits(new Map(), Object.entries(metadata)),
    native: withOverrideRevision(
      encodeEurekaNative(application, dirtyMs, fits ? undefined : { ...kept, metadata }),
      holder?.isDraining ? decodeEurekaNative(present?.native).overrideRevision : undefined,
    ),
    health: status === "UP" ? "healthy" : "unhealthy",
    // The registry derives the registration id and generation, so a restarted process is accepted immediately.
    registrationId: "" as RegistrationId,
    generation: 0,
    leaseMs: Math.min(Math.max(leaseMs, MIN_LEASE_MS), MAX_LEASE_MS),
  };
  return { instance: validInstance(instance, "instance"), defaults: undefined };
}

/** Source: com.netflix.appinfo.InstanceInfo.getId. */
function idIn({ instanceId, dataCenterInfo: center, hostName = "" }: EurekaFields): string {
  return instanceId || (center?.name === "Amazon" && center.metadata?.["instance-id"]) || hostName;
}

function fieldsIn(body: string): EurekaFields {
  checkJsonLimits(body);
  let sent: unknown;
  try {
    // Some clients send null for omitted fields. The reviver doubles the cost, so it runs only if needed.
    sent = /null/.test(body)
      ? JSON.parse(body, (_key, value) => value ?? undefined)
      : JSON.parse(body);
  } catch {
    const description = 'is not JSON; send {"instance": {...}}, as clients do by default';
    throw invalidArgument([{ field: "body", description }]);
  }
  return parseRequest(bodySchema, sent).instance;
}

/** Returns the host name, to which Eureka clients connect, or `ipAddr` if the host name is invalid. */
function addressOf(hostName: string, ipAddr: string): Address {
  const address: Address = { kind: isIp(hostName) ? "ip" : "hostname", value: hostName };
  if (address.kind === "ip" && hostName === ipAddr) return address;
  const isUsable = checkAddress(undefined, "", address, isIp) === undefined;
  return isUsable || ipAddr === "" ? address : { kind: "ip", value: ipAddr };
}

function portsOf({ port, securePort }: EurekaFields): Port[] {
  const ports: Port[] = [];
  if (port?.["@enabled"] === "true") {
    ports.push({ name: "http", port: port.$, protocol: "http1" });
  }
  if (securePort?.["@enabled"] === "true") {
    ports.push({ name: SECURE_PORT, port: securePort.$, protocol: "tcp" });
  }
  return ports;
}

/** Converts the `zone` metadata that Spring clients send to a locality. */
function localityOf(zone = ""): Locality {
  if (zone === "") return NO_LOCALITY;
  const locality = { ...NO_LOCALITY, zone };
  return checkLocality(undefined, "", locality) === undefined ? locality : NO_LOCALITY;
}
