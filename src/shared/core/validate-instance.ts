import type { Endpoint } from "./endpoint.ts";
import { type Instance, type Locality, MAX_NATIVE_LENGTH, type Port } from "./instance.ts";
import { quoteUntrusted } from "./text.ts";
import { checkAddress } from "./validate-address.ts";
import { checkMetadata } from "./validate-metadata.ts";
import { checkInstanceId, checkName, checkRegistrationId } from "./validate-names.ts";
import { addNestedViolations, addViolation, type Violations } from "./violations.ts";

/** Three renewal intervals of 5 s: one lost packet or one long pause does not remove an instance. */
export const DEFAULT_LEASE_MS = 15_000;
/** Shorter leases would expire during a client's garbage collection. */
export const MIN_LEASE_MS = 3_000;
/** With longer leases, agents would send requests to dead instances for too long. */
export const MAX_LEASE_MS = 300_000;
/** Enough for all protocols of one program, but limited because all ports are sent with each change. */
export const MAX_PORTS = 16;
/** The default of 100 allows steps of 1 %; the maximum is a hundred times that. */
export const MAX_WEIGHT = 10_000;
/** The highest priority number. Fits in seven bits, and allows more tiers than a service needs. */
export const MAX_PRIORITY = 127;

declare const VALID: unique symbol;

/** An instance that passed validation. The brand ensures that no protocol can skip validation. */
export type ValidInstance = Instance & { readonly [VALID]: true };

const LOCALITY_PART = /^[A-Za-z0-9._/-]{0,63}$/;

/**
 * Validates an instance that a client wants to register. An empty registrationId and generation 0 are valid, because
 * the registry derives them.
 * @param path the path of the instance within its request, for example `instance`.
 * @param isIp tests whether a text is a literal IPv4 or IPv6 address.
 * @returns `undefined` if the instance is valid.
 */
export function instanceViolations(
  instance: Instance,
  path: string,
  isIp: (text: string) => boolean,
): Violations {
  let found = checkName(undefined, "namespace", instance.namespace);
  found = checkName(found, "service", instance.service);
  found = checkInstanceId(found, "id", instance.id);
  found = checkAddress(found, "address", instance.address, isIp);
  found = checkPorts(found, instance);
  found = checkNumbers(found, instance);
  found = checkLocality(found, "locality", instance.locality);
  found = checkMetadata(found, "metadata", instance.metadata);
  if ((instance.native?.length ?? 0) > MAX_NATIVE_LENGTH) {
    found = addViolation(
      found,
      "metadata",
      `the registration is larger than ${MAX_NATIVE_LENGTH / 1024} KiB`,
    );
  }
  found = checkRegistrationId(found, "registration_id", instance.registrationId);
  return addNestedViolations(undefined, path, found);
}

/** Applies the limits of a registration to the texts and ports of an endpoint that another cluster has sent. */
export function endpointViolations(
  endpoint: Endpoint,
  isIp: (text: string) => boolean,
): Violations {
  let found = checkInstanceId(undefined, "id", endpoint.id);
  found = checkAddress(found, "address", endpoint.address, isIp);
  found = checkPorts(found, endpoint);
  found = checkLocality(found, "locality", endpoint.locality);
  found = checkMetadata(found, "metadata", endpoint.metadata);
  return checkInstanceId(found, "registration_id", endpoint.registrationId);
}

/** An empty part of a locality is valid, and means unknown. */
export function checkLocality(found: Violations, field: string, locality: Locality): Violations {
  let inner = checkLocalityPart(undefined, "region", locality.region);
  inner = checkLocalityPart(inner, "zone", locality.zone);
  inner = checkLocalityPart(inner, "sub_zone", locality.subZone);
  return addNestedViolations(found, field, inner);
}

function checkLocalityPart(found: Violations, field: string, part: string): Violations {
  if (part === "" || LOCALITY_PART.test(part)) return found;
  const rule = "use at most 63 of A-Z, a-z, 0-9 and . _ / -";
  return addViolation(found, field, `${quoteUntrusted(part)} is not allowed; ${rule}`);
}

function checkPorts(
  found: Violations,
  { ports, address }: Pick<Instance, "ports" | "address">,
): Violations {
  if (ports.length === 0 || ports.length > MAX_PORTS) {
    return addViolation(found, "ports", `${ports.length} ports; give 1 to ${MAX_PORTS}`);
  }
  const lowest = address.kind === "unix" ? 0 : 1;
  let all = found;
  ports.forEach(({ name, port }, index) => {
    let inner = checkName(undefined, "name", name);
    inner = checkRange(inner, "port", port, lowest, 65_535);
    if (index > 0 && isTaken(ports, index, name)) {
      const rule = "is used by two ports; give each its own name";
      inner = addViolation(inner, "name", `${quoteUntrusted(name)} ${rule}`);
    }
    if (inner !== undefined) all = addNestedViolations(all, `ports[${index}]`, inner);
  });
  return all;
}

function isTaken(ports: readonly Port[], before: number, name: string): boolean {
  return ports.findIndex((port) => port.name === name) < before;
}

function checkNumbers(found: Violations, instance: Instance): Violations {
  let all = checkRange(found, "weight", instance.weight, 0, MAX_WEIGHT);
  all = checkRange(all, "priority", instance.priority, 0, MAX_PRIORITY);
  if (!(instance.leaseMs >= MIN_LEASE_MS && instance.leaseMs <= MAX_LEASE_MS)) {
    const rule = `is outside ${MIN_LEASE_MS / 1000} s..${MAX_LEASE_MS / 1000} s`;
    all = addViolation(all, "lease", `${instance.leaseMs / 1000} s ${rule}`);
  }
  if (Number.isSafeInteger(instance.generation)) return all;
  return addViolation(all, "generation", "is too large; count from 1");
}

function checkRange(
  found: Violations,
  field: string,
  value: number,
  lowest: number,
  highest: number,
): Violations {
  if (value >= lowest && value <= highest) return found;
  return addViolation(found, field, `${value} is outside ${lowest}..${highest}`);
}
