import { isIP } from "node:net";
import {
  AGENT,
  CHECKS,
  ID,
  NAME,
  tagsToMetadata,
} from "../../../../core/consul/consul-metadata.ts";
import { instanceIdOf, serviceNameOf } from "../../../../core/consul/names.ts";
import type { Instance, Port, ServiceDefaults } from "../../../../core/model/instance.ts";
import type { FieldViolation } from "../../../../core/model/mesh-error.ts";
import { DEFAULT_NAMESPACE, type RegistrationId } from "../../../../core/model/names.ts";
import {
  DEFAULT_LEASE_MS,
  instanceViolations,
  type ValidInstance,
} from "../../../../core/model/validate-instance.ts";
import { invalidArgument } from "../../../../core/model/violations.ts";
import type { RegisterInput } from "../../../../core/registry/admission.ts";
import type { CheckStatus } from "./check-definition.ts";
import type { ServiceDefinition } from "./service-definition.ts";

/** What only the agent knows of a service. */
export interface AgentFacts {
  /** The replica that runs its checks. */
  readonly agent: string;
  readonly statuses: readonly CheckStatus[];
  /** Of its last registration; `""` for a new one. */
  readonly registrationId: RegistrationId | "";
}

/** A service of Consul's as an instance of Weir's. @throws MeshError INVALID_ARGUMENT that names Consul's fields */
export function registrationOf(definition: ServiceDefinition, facts: AgentFacts): RegisterInput {
  const { name, id, address, weight, region, zone, checks } = definition;
  // A check by gRPC says what the port speaks; nothing else does.
  const isGrpc = checks.some(({ plan }) => plan?.target.kind === "grpc");
  const defaults: ServiceDefaults | undefined = isGrpc
    ? { protocol: "grpc", policy: "" }
    : undefined;
  const port: Port = {
    name: "http",
    port: definition.port,
    protocol: defaults?.protocol ?? "http1",
  };
  const instance: Instance = {
    namespace: DEFAULT_NAMESPACE,
    service: serviceNameOf(name),
    id: instanceIdOf(id),
    address,
    ports: [port],
    weight,
    priority: 0,
    locality: { region, zone, subZone: "" },
    metadata: metadataOf(definition, facts),
    health: facts.statuses.includes("critical") ? "unhealthy" : "healthy",
    registrationId: facts.registrationId as RegistrationId,
    generation: 0,
    leaseMs: DEFAULT_LEASE_MS,
  };
  const violations = instanceViolations(instance, "", (text) => isIP(text) !== 0);
  if (violations !== undefined) throw invalidArgument(violations.map(inConsulsWords));
  return { instance: instance as ValidInstance, defaults };
}

function metadataOf(definition: ServiceDefinition, facts: AgentFacts): Map<string, string> {
  const { name, id, tags, meta } = definition;
  const { agent, statuses } = facts;
  const metadata = new Map([...Object.entries(meta), ...tagsToMetadata(tags), [AGENT, agent]]);
  if (serviceNameOf(name) !== name) metadata.set(NAME, name);
  if (instanceIdOf(id) !== id) metadata.set(ID, id);
  if (statuses.length > 1 || statuses.includes("warning")) metadata.set(CHECKS, statuses.join());
  return metadata;
}

const CONSULS_FIELDS: Readonly<Record<string, string>> = {
  service: "Name",
  id: "ID",
  address: "Address",
  ports: "Port",
  locality: "Locality",
  metadata: "Meta and Tags",
};

function inConsulsWords({ field, description }: FieldViolation): FieldViolation {
  const name = field.split(/[.[]/)[1] ?? "";
  return { field: CONSULS_FIELDS[name] ?? name, description };
}
