import { NATIVE_PREFIX } from "../../../../core/consul/consul-metadata.ts";
import { joinHostPort } from "../../../../core/model/host-port.ts";
import { MAX_NATIVE_LENGTH } from "../../../../core/model/instance.ts";
import type { ServiceKey } from "../../../../core/model/names.ts";
import type { Principal } from "../../../../ports/authorizer.ts";
import type { CheckResult } from "./running-check.ts";
import type { ServiceDefinition } from "./service-definition.ts";

/** A node as `/v1/catalog/register` names it. */
export interface CatalogNode {
  readonly id: string;
  readonly name: string;
  readonly address: string;
  readonly meta: Readonly<Record<string, string>>;
  readonly taggedAddresses: Readonly<Record<string, string>>;
}

/** All that is known of one service of a Consul client. Replicated and saved as JSON: its names are part of the format. */
export interface Registration {
  readonly definition: ServiceDefinition;
  /** The name of the caller that registered it. */
  readonly caller: string;
  /** Its services, if it has joined for several. */
  readonly callerServices?: readonly ServiceKey[] | undefined;
  /** The address that it was registered from; `""` when release 0.1 took it. */
  readonly machine: string;
  /** By the ids of its checks. */
  readonly results: readonly (readonly [string, CheckResult])[];
  /** The reason; set while the service is in maintenance. */
  readonly maintenance?: string | undefined;
  /** The same for its machine. */
  readonly nodeMaintenance?: string | undefined;
  /** Set when it was written into the catalog: no agent runs its checks. */
  readonly node?: CatalogNode | undefined;
}

export function joinedFor({ services = [] }: Principal): Registration["callerServices"] {
  return services.length > 1 ? services : undefined;
}

/** The caller that registered it, for what this replica does in its name. */
export function callerOf({ caller, callerServices = [], machine }: Registration): Principal {
  return { name: caller, services: callerServices, peer: joinHostPort(machine, 0) };
}

/** Of a check's output, when all of them do not fit. */
const SHORT_OUTPUT = 100;

export function toNative(registration: Registration): string {
  const whole = NATIVE_PREFIX + JSON.stringify(registration);
  if (whole.length <= MAX_NATIVE_LENGTH) return whole;
  const results = registration.results.map(([id, { status, output }]) => [
    id,
    { status, output: output.slice(0, SHORT_OUTPUT) },
  ]);
  return NATIVE_PREFIX + JSON.stringify({ ...registration, results });
}

/** `undefined` for an instance that registered another way. */
export function fromNative(native: string | undefined): Registration | undefined {
  return native?.startsWith(NATIVE_PREFIX)
    ? JSON.parse(native.slice(NATIVE_PREFIX.length))
    : undefined;
}
