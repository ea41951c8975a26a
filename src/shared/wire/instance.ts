import { isIP } from "node:net";
import {
  Health as HealthCode,
  Instance as InstanceMessage,
  Protocol as ProtocolCode,
  ServiceDefaults as ServiceDefaultsMessage,
} from "../../gen/weir/v1/types.ts";
import type { Endpoint } from "../core/endpoint.ts";
import {
  DEFAULT_WEIGHT,
  type Health,
  type Instance,
  type Locality,
  type Metadata,
  type Port,
  type ServiceDefaults,
} from "../core/instance.ts";
import { DEFAULT_NAMESPACE, type InstanceId, type RegistrationId } from "../core/names.ts";
import { quoteUntrusted } from "../core/text.ts";
import {
  DEFAULT_LEASE_MS,
  instanceViolations,
  type ValidInstance,
} from "../core/validate-instance.ts";
import { invalidArgument } from "../core/violations.ts";
import { durationToMs, msToDuration } from "./duration.ts";
import { createInterner } from "./interner.ts";
import {
  addressFromWire,
  addressToWire,
  localityFromWire,
  localityToWire,
  metadataFromWire,
  metadataToWire,
  portsFromWire,
  portsToWire,
  protocolFromWire,
  protocolToWire,
} from "./parts.ts";

const NO_BYTES = new Uint8Array();

const sharedText = createInterner((text: string) => [text]);
const sharedLocality = createInterner((one: Locality) => [one.region, one.zone, one.subZone]);
const sharedPorts = createInterner((ports: readonly Port[]) => {
  const parts: (string | number)[] = [];
  for (const { name, port, protocol } of ports) parts.push(name, port, protocol);
  return parts;
});
const sharedMetadata = createInterner((metadata: Metadata) => {
  const parts: string[] = [];
  for (const [name, value] of metadata) parts.push(name, value);
  return parts;
});

/** Returns a copy that shares its labels, ports and locality with equal instances, which halves its memory. */
export function withSharedParts(one: Endpoint): Endpoint {
  return {
    id: one.id,
    registrationId: one.registrationId,
    address: one.address,
    weight: one.weight,
    priority: one.priority,
    state: one.state,
    hash: one.hash,
    operatorRevision: one.operatorRevision,
    firstRegistered: one.firstRegistered ?? 0,
    contentVersion: one.contentVersion,
    ports: sharedPorts(one.ports),
    locality: sharedLocality(one.locality),
    metadata: sharedMetadata(one.metadata),
    ...(one.isInMaintenance && { isInMaintenance: true }),
  };
}

/** Checks only the form, because agents may know more policies and parameters than this server. */
const POLICY = /^[a-z][a-z0-9_]{0,62}(\?[!-~]{1,190})?$/;

export function isPolicyText(text: string): boolean {
  return text === "" || POLICY.test(text);
}

/**
 * Validates an instance from a registration and fills in defaults. An empty registration_id and
 * generation 0 stay as they are, because the registry derives them.
 *
 * @param path of the message within its request, for example `instance`.
 * @throws MeshError INVALID_ARGUMENT that lists every violation.
 */
export function instanceFromWire(
  message: InstanceMessage | undefined,
  path: string,
): ValidInstance {
  if (message === undefined) {
    throw invalidArgument([
      { field: path, description: "is missing; set the instance to register" },
    ]);
  }
  return validInstance(claimedInstance(message), path);
}

/** @throws MeshError INVALID_ARGUMENT that lists every violation. */
export function validInstance(instance: Instance, path: string): ValidInstance {
  const violations = instanceViolations(instance, path, isIp);
  if (violations !== undefined) throw invalidArgument(violations);
  return instance as ValidInstance;
}

/** Converts an instance without validation, because a Weir server validated it at registration. */
export function uncheckedInstance(message: InstanceMessage): Instance {
  const instance = claimedInstance(message);
  const { registeredBy } = message;
  return registeredBy ? { ...instance, registeredBy: sharedText(registeredBy) } : instance;
}

/** Converts only the fields that a client may set. */
function claimedInstance(message: InstanceMessage): Instance {
  return {
    namespace: message.namespace === "" ? DEFAULT_NAMESPACE : sharedText(message.namespace),
    service: sharedText(message.service),
    id: message.id as InstanceId,
    address: addressFromWire(message.address),
    ports: sharedPorts(portsFromWire(message.ports)),
    weight: message.weight ?? DEFAULT_WEIGHT,
    priority: message.priority,
    locality: sharedLocality(localityFromWire(message.locality)),
    metadata: sharedMetadata(metadataFromWire(message.metadata)),
    health: healthFromWire(message.health),
    registrationId: message.registrationId as RegistrationId,
    generation: Number(message.generation),
    leaseMs: durationToMs(message.lease) ?? DEFAULT_LEASE_MS,
  };
}

export function instanceToWire(instance: Instance): InstanceMessage {
  return {
    namespace: instance.namespace,
    service: instance.service,
    id: instance.id,
    address: addressToWire(instance.address),
    ports: portsToWire(instance.ports),
    weight: instance.weight,
    priority: instance.priority,
    locality: localityToWire(instance.locality),
    metadata: metadataToWire(instance.metadata),
    health: healthToWire(instance.health),
    registrationId: instance.registrationId,
    generation: BigInt(instance.generation),
    lease: msToDuration(instance.leaseMs),
    registeredBy: instance.registeredBy,
  };
}

/** The bytes of a `weir.v1.Instance`, for files. */
export function encodeInstance(instance: Instance): Uint8Array {
  return InstanceMessage.encode(instanceToWire(instance)).finish();
}

/** Reads bytes that this program or an earlier version of it wrote. */
export function decodeInstance(bytes: Uint8Array): Instance {
  return uncheckedInstance(InstanceMessage.decode(bytes));
}

/** Maps missing and unknown values to healthy, so that only an explicit report stops an instance's traffic. */
export function healthFromWire(code: HealthCode): Health {
  return code === HealthCode.HEALTH_UNHEALTHY ? "unhealthy" : "healthy";
}

export function healthToWire(health: Health): HealthCode {
  return health === "healthy" ? HealthCode.HEALTH_HEALTHY : HealthCode.HEALTH_UNHEALTHY;
}

/**
 * @param path of the message within its request, for example `service_defaults`.
 * @returns `undefined` when the message is missing or empty.
 * @throws MeshError INVALID_ARGUMENT for an invalid policy name.
 */
export function defaultsFromWire(
  message: ServiceDefaultsMessage | undefined,
  path: string,
): ServiceDefaults | undefined {
  if (message === undefined) return undefined;
  const { protocol, policy } = message;
  if (policy === "" && protocol === ProtocolCode.PROTOCOL_UNSPECIFIED) return undefined;
  if (!isPolicyText(policy)) {
    const description = `${quoteUntrusted(policy)} is not a policy name; use one like adaptive`;
    throw invalidArgument([{ field: `${path}.policy`, description }]);
  }
  return { protocol: protocolFromWire(protocol), policy };
}

/** Converts service defaults from a server or file without validation, so an unknown policy is not an error. */
export function uncheckedDefaults(
  message: ServiceDefaultsMessage | undefined,
): ServiceDefaults | undefined {
  return message && { protocol: protocolFromWire(message.protocol), policy: message.policy };
}

export function defaultsToWire(defaults: ServiceDefaults): ServiceDefaultsMessage {
  return { protocol: protocolToWire(defaults.protocol), policy: defaults.policy };
}

/** The bytes of a `weir.v1.ServiceDefaults`, for files; empty without defaults. */
export function encodeDefaults(defaults: ServiceDefaults | undefined): Uint8Array {
  if (defaults === undefined) return NO_BYTES;
  return ServiceDefaultsMessage.encode(defaultsToWire(defaults)).finish();
}

export function decodeDefaults(bytes: Uint8Array): ServiceDefaults | undefined {
  return bytes.length === 0 ? undefined : uncheckedDefaults(ServiceDefaultsMessage.decode(bytes));
}

export function isIp(text: string): boolean {
  return isIP(text) !== 0;
}
