import type { ServiceCallers } from "../../../api/callers.ts";
import type { ControlPlaneApi, InstanceListing } from "../../../api/control-plane-api.ts";
import { abbreviateList } from "../../../diagnosis/rule.ts";
import type { Resource } from "../../../gen/weir/v1/resource.ts";
import { ineffectivePatternWarnings } from "../../../identity/core/ineffective-patterns.ts";
import { MESH_ACCESS_KIND } from "../../../identity/core/mesh-access.ts";
import {
  NAMESPACE_ACCESS_KIND,
  type NamespaceAccessSpec,
} from "../../../identity/core/namespace-access.ts";
import { findForeignRegexSyntax } from "../../../routing/core/foreign-syntax.ts";
import { LIMITS_KIND, type LimitsSpec } from "../../../routing/core/limits/limit-spec.ts";
import { ROUTE_KIND } from "../../../routing/core/route-spec.ts";
import { isAccessUnconfirmed, STAND_IN_LABEL } from "../../../shared/core/agent-labels.ts";
import { MeshError } from "../../../shared/core/mesh-error.ts";
import { BACKEND_TLS_KIND, speaksMeshTls } from "../../../shared/core/mesh-tls.ts";
import { fetchExternalServices } from "../external-services.ts";
import { isExternalAfter } from "./external-warnings.ts";

/** The resource kinds that protect a service. They need warnings, because an ineffective one causes no error. */
const GUARDS: readonly string[] = ["Access", BACKEND_TLS_KIND, LIMITS_KIND];

/** Returns warnings about access rules, BackendTls and Limits resources that are partly or wholly ineffective. */
export async function ineffectiveProtectionWarnings(
  api: ControlPlaneApi,
  resources: readonly Resource[],
): Promise<string[]> {
  const warnings: string[] = [];
  for (const { name, spec } of resources) {
    warnings.push(
      ...(await idleInMesh(api, name, spec)),
      ...(await idleInNamespace(api, name, spec)),
    );
    if (name === undefined || spec === "" || !GUARDS.includes(name.kind)) continue;
    const { kind, namespace, name: service } = name;
    const subject = `${kind} ${namespace}/${service}`;
    const idle = [...(await idleInAccess(api, kind, spec)), ...idleInLimits(kind, spec)];
    warnings.push(...idle.map((why) => `${subject}: ${why}`));
    const listed = await api.registry
      .listInstances({ namespace, service, metadata: new Map() })
      .then(({ instances }) => instances, ignoreLookupError);
    if (listed === undefined) continue;
    warnings.push(...uncoveredByBackendTls(subject, kind, listed));
    const unmarked = listed.filter(({ instance }) => !speaksMeshTls(instance)).length;
    const unconfirmed = listed
      .map(({ instance }) => instance)
      .filter(isAccessUnconfirmed)
      .map(({ id }) => id);
    warnings.push(...unconfirmedInAccess(subject, kind, spec, unconfirmed));
    if (listed.length === 0) warnings.push(...(await withoutInstances(api, resources, name, spec)));
    else if (unmarked > 0 && kind === "Access")
      warnings.push(
        `${subject} is not enforced at ${unmarked} of ${listed.length} instances: they are behind no agent that has joined`,
      );
    else if (unmarked > 0 && kind === LIMITS_KIND && needsInbound(JSON.parse(spec)))
      warnings.push(
        `${subject}: concurrency and rates at instances hold only behind an inbound listener; check that their agents have --inbound`,
      );
  }
  return warnings;
}

/**
 * Returns warnings for a service without instances. A gateway's Route has no instances, but callers still apply its
 * rate limits.
 */
async function withoutInstances(
  api: ControlPlaneApi,
  applied: readonly Resource[],
  name: NonNullable<Resource["name"]>,
  spec: string,
): Promise<string[]> {
  if (await isExternalAfter(api, applied, name)) return [];
  const subject = `${name.kind} ${name.namespace}/${name.name}`;
  const route =
    name.kind === LIMITS_KIND &&
    (await api.resources
      .getResource({ name: { ...name, kind: ROUTE_KIND } })
      .catch((error) => void ignoreLookupError(error)));
  if (!route) return [`${subject} has no effect yet: that service has no instances`];
  if (!needsInbound(JSON.parse(spec))) return [];
  return [`${subject}: concurrency and rates at instances have no effect, because it has none`];
}

function uncoveredByBackendTls(
  subject: string,
  kind: string,
  listed: readonly InstanceListing[],
): string[] {
  const ids = listed.flatMap(({ instance }) =>
    speaksMeshTls(instance) && !instance.metadata.has(STAND_IN_LABEL) ? instance.id : [],
  );
  if (kind !== BACKEND_TLS_KIND || ids.length === 0) return [];
  return [
    `${subject} does not cover ${abbreviateList(ids)}: behind a joined agent's inbound port, the last hop is plaintext; start the agent with --inbound none, or upgrade it if it stands in for another host`,
  ];
}

async function idleInNamespace(
  api: ControlPlaneApi,
  name: Resource["name"],
  spec: string,
): Promise<string[]> {
  if (name?.kind !== NAMESPACE_ACCESS_KIND || spec === "") return [];
  const { namespace } = name;
  const { exceptions = [] }: NamespaceAccessSpec = JSON.parse(spec);
  const subject = `${NAMESPACE_ACCESS_KIND} ${namespace}/${namespace}`;
  const services = await api.admin
    .listCallers({ namespace, service: "" })
    .then((listed) => listed.services, ignoreLookupError);
  if (services === undefined)
    return [`${subject} may not be enforced: the services of the namespace cannot be listed`];
  if (services.length === 0 && !(await fetchExternalServices(api, namespace))?.length)
    return [`${subject} has no effect yet: that namespace has no services`];
  const idle = await idleInAccess(api, "Access", JSON.stringify({ allow: exceptions }));
  return [...idle.map((why) => `${subject}: ${why}`), ...unenforcedAt(subject, services)];
}

async function idleInMesh(
  api: ControlPlaneApi,
  name: Resource["name"],
  spec: string,
): Promise<string[]> {
  if (name?.kind !== MESH_ACCESS_KIND || spec === "") return [];
  const subject = `${MESH_ACCESS_KIND} ${name.namespace}/${name.name}`;
  const listed = await api.admin
    .listCallers({ namespace: "", service: "" })
    .then(({ services }) => services, ignoreLookupError);
  if (listed === undefined)
    return [`${subject} may not be enforced: the services cannot be listed`];
  const services = listed.map((one) => ({ ...one, service: `${one.namespace}/${one.service}` }));
  const warnings = unenforcedAt(subject, services);
  const audited = services.flatMap((one) => (one.isAudit ? one.service : []));
  if (JSON.parse(spec).default === "deny" && audited.length > 0)
    warnings.push(
      `${subject} does not close ${abbreviateList(audited)}: an Access with audit: true admits every caller`,
    );
  return warnings;
}

function unenforcedAt(subject: string, services: readonly ServiceCallers[]): string[] {
  const warnings: string[] = [];
  const unguarded = services.flatMap(({ service, unguardedCount }) =>
    unguardedCount > 0 ? service : [],
  );
  if (unguarded.length > 0)
    warnings.push(
      `${subject} is not enforced for ${abbreviateList(unguarded)}: only instances behind an agent that has joined a secured mesh enforce it`,
    );
  const unconfirmed = services.flatMap(({ service, unconfirmedInstances }) =>
    unconfirmedInstances.map((id) => `${service}/${id}`),
  );
  return [...warnings, ...unconfirmedWarnings(subject, unconfirmed)];
}

function unconfirmedInAccess(
  subject: string,
  kind: string,
  spec: string,
  instances: readonly string[],
): string[] {
  const hasRules = kind === "Access" && JSON.parse(spec).allow !== undefined;
  return hasRules ? unconfirmedWarnings(subject, instances) : [];
}

function unconfirmedWarnings(subject: string, instances: readonly string[]): string[] {
  if (instances.length === 0) return [];
  return [
    `${subject} may not be enforced at ${abbreviateList(instances)}: either the application terminates mutual TLS itself, or its agent or library is too old to confirm enforcement`,
  ];
}

function idleInLimits(kind: string, spec: string): string[] {
  const { rates = [] }: LimitsSpec = kind === LIMITS_KIND ? JSON.parse(spec) : {};
  return rates.flatMap(({ name, matches }) =>
    findForeignRegexSyntax(matches).map((why) => `in rate ${name}, ${why}`),
  );
}

async function idleInAccess(api: ControlPlaneApi, kind: string, spec: string): Promise<string[]> {
  if (kind !== "Access") return [];
  const authority = spec.includes("spiffe://")
    ? await api.identity.getAuthority({}).catch((error) => void ignoreLookupError(error))
    : undefined;
  return ineffectivePatternWarnings(JSON.parse(spec), authority?.trust?.trustDomain);
}

/** Ignores a failed lookup, such as a permission error, because the change itself is already stored. */
export function ignoreLookupError(error: unknown): [] | undefined {
  if (!(error instanceof MeshError)) throw error;
  return error.code === "SERVICE_NOT_FOUND" ? [] : undefined;
}

function needsInbound({ rates = [], concurrency }: LimitsSpec): boolean {
  return concurrency !== undefined || rates.some(({ at }) => at === "instances");
}
