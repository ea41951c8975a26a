import { parseBalancing } from "../../balancing/core/balancing.ts";
import type { ServiceDefaults } from "../../shared/core/instance.ts";
import { type ServiceKey, serviceKey } from "../../shared/core/names.ts";
import { checkName } from "../../shared/core/validate-names.ts";
import { addViolation, type Violations } from "../../shared/core/violations.ts";

/** Operator settings of a service, which take precedence over what its instances registered. */
export interface PolicyOverrides {
  /** The balancing string: see `parseBalancing`. */
  readonly balancing: string;
}

/** An operator's settings for one service. Each service has at most one policy. */
export interface ServicePolicy extends PolicyOverrides {
  readonly namespace: string;
  readonly service: string;
}

export interface PolicyRevision {
  readonly key: ServiceKey;
  /** `undefined` when this revision deleted the policy. */
  readonly policy: ServicePolicy | undefined;
  /** Incremented with every change of any policy in the store, from 1. */
  readonly revision: number;
  /** The time of the change, in Unix milliseconds. */
  readonly changedAtMs: number;
  /** The caller's name, as the server authenticated it. */
  readonly changedBy: string;
  /** An opaque value that identifies the store and its revision. */
  readonly etag: string;
}

export function policyKey({ namespace, service }: ServicePolicy): ServiceKey {
  return serviceKey(namespace, service);
}

/** Returns `undefined` if the policy is valid. */
export function policyViolations(policy: ServicePolicy, path: string): Violations {
  const field = (name: string): string => (path === "" ? name : `${path}.${name}`);
  let found = checkName(undefined, field("namespace"), policy.namespace);
  found = checkName(found, field("service"), policy.service);
  const balancing = parseBalancing(policy.balancing);
  if ("policy" in balancing) return found;
  const { parameter, description } = balancing;
  const name = parameter === "" ? "balancing" : `balancing.${parameter}`;
  return addViolation(found, field(name), description);
}

/** The defaults that agents receive: the operator's settings override those of the instances. */
export function withOverrides(
  registered: ServiceDefaults | undefined,
  overrides: PolicyOverrides | undefined,
): ServiceDefaults | undefined {
  if (overrides === undefined) return registered;
  // Agents assume HTTP/1 when no protocol is given. Source: PROTOCOL_UNSPECIFIED in types.proto.
  return { protocol: registered?.protocol ?? "http1", policy: overrides.balancing };
}
