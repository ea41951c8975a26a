import { CONSUL_NATIVE_PREFIX } from "../../../../shared/core/consul-metadata.ts";
import { joinHostPort } from "../../../../shared/core/host-port.ts";
import { MAX_NATIVE_LENGTH } from "../../../../shared/core/instance.ts";
import type { ServiceKey } from "../../../../shared/core/names.ts";
import type { Principal } from "../../../../shared/listener/authorizer.ts";
import type { CheckResult } from "./running-check.ts";
import type { ServiceDefinition } from "./service-definition.ts";

/** A node registered through `/v1/catalog/register`. */
export interface CatalogNode {
  readonly id: string;
  readonly name: string;
  readonly address: string;
  readonly meta: Readonly<Record<string, string>>;
  readonly taggedAddresses: Readonly<Record<string, string>>;
}

/** The full state of one Consul service. Replicated and saved as JSON, so field names are part of the format. */
export interface ConsulRegistration {
  readonly definition: ServiceDefinition;
  /** The name of the caller that registered the service. */
  readonly caller: string;
  /** The services of the caller's identity. Set only if there are several. */
  readonly callerServices?: readonly ServiceKey[] | undefined;
  /** The address from which the service was registered; `""` if it was registered by release 0.1. */
  readonly machine: string;
  /** The latest check results, as pairs of check ID and result. */
  readonly results: readonly (readonly [string, CheckResult])[];
  /** The maintenance reason. Set while the service is in maintenance. */
  readonly maintenance?: string | undefined;
  /** The node maintenance reason. Set while the service's machine is in maintenance. */
  readonly nodeMaintenance?: string | undefined;
  /** Set for a service registered through the catalog API, whose checks are never run. */
  readonly node?: CatalogNode | undefined;
}

export function callerServicesToSave({
  services = [],
}: Principal): ConsulRegistration["callerServices"] {
  return services.length > 1 ? services : undefined;
}

/** Reconstructs the principal that registered the service, so that this replica can act on its behalf. */
export function registeringCallerOf({
  caller,
  callerServices = [],
  machine,
}: ConsulRegistration): Principal {
  return { name: caller, services: callerServices, peer: joinHostPort(machine, 0) };
}

/** The length to which check outputs are truncated when a registration exceeds the size limit. */
const SHORT_OUTPUT = 100;

export function encodeConsulNative(registration: ConsulRegistration): string {
  const whole = CONSUL_NATIVE_PREFIX + JSON.stringify(registration);
  if (whole.length <= MAX_NATIVE_LENGTH) return whole;
  const results = registration.results.map(([id, { status, output }]) => [
    id,
    { status, output: output.slice(0, SHORT_OUTPUT) },
  ]);
  return CONSUL_NATIVE_PREFIX + JSON.stringify({ ...registration, results });
}

/** Returns `undefined` for an instance registered through another API. */
export function decodeConsulNative(native: string | undefined): ConsulRegistration | undefined {
  return native?.startsWith(CONSUL_NATIVE_PREFIX)
    ? JSON.parse(native.slice(CONSUL_NATIVE_PREFIX.length))
    : undefined;
}
