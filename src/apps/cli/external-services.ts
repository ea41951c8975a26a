/** Reads external services from their resources, as callers do. */
import type { ControlPlaneApi, ServiceSummary } from "../../api/control-plane-api.ts";
import {
  type ExternalServiceSummary,
  summarizeExternal,
} from "../../discovery/core/external-view.ts";
import type { Resource } from "../../gen/weir/v1/resource.ts";
import { EXTERNAL_SERVICE_KIND } from "../../shared/core/external-service.ts";
import { ignoreMeshError } from "../../shared/core/mesh-error.ts";
import { BACKEND_TLS_KIND } from "../../shared/core/mesh-tls.ts";

/** Commands must still show registered services if the server lacks its resources. */
const asUnknown = ignoreMeshError();

interface ServiceName {
  readonly namespace: string;
  readonly service: string;
}

/** @returns `undefined` if the resources cannot be listed */
export async function fetchExternalServices(
  api: ControlPlaneApi,
  namespace: string,
): Promise<ExternalServiceSummary[] | undefined> {
  const list = (kind: string): Promise<readonly Resource[] | undefined> =>
    api.resources.listResources({ kind, namespace }).then(({ resources }) => resources, asUnknown);
  const external = await list(EXTERNAL_SERVICE_KIND);
  const backends = external?.length ? await list(BACKEND_TLS_KIND) : [];
  if (backends === undefined) return undefined;
  return external?.flatMap(({ name, spec }) => {
    if (name === undefined) return [];
    const tls = backends.find(
      (one) => one.name?.namespace === name.namespace && one.name.name === name.name,
    );
    return summarize({ namespace: name.namespace, service: name.name }, spec, tls?.spec);
  });
}

export async function fetchExternalService(
  api: ControlPlaneApi,
  name: ServiceName,
): Promise<ExternalServiceSummary | undefined> {
  const spec = await fetchSpec(api, name, EXTERNAL_SERVICE_KIND);
  return spec ? summarize(name, spec, await fetchSpec(api, name, BACKEND_TLS_KIND)) : undefined;
}

/** @returns `undefined` if the resource does not exist or cannot be read */
export function fetchSpec(
  api: ControlPlaneApi,
  { namespace, service: name }: ServiceName,
  kind: string,
): Promise<string | undefined> {
  return api.resources
    .getResource({ name: { kind, namespace, name } })
    .then(({ resource }) => resource?.spec, asUnknown);
}

/** Omits the empty services that the registry still lists after an external service has taken their names. */
export function withoutReplaced<Service extends ServiceSummary>(
  services: readonly Service[],
  external: readonly ExternalServiceSummary[] = [],
): Service[] {
  return services.filter(
    ({ namespace, name, instanceCount }) =>
      instanceCount > 0 ||
      !external.some((one) => one.namespace === namespace && one.name === name),
  );
}

function summarize(
  name: ServiceName,
  spec: string,
  backendTls: string | undefined,
): ExternalServiceSummary {
  const resources = [{ kind: EXTERNAL_SERVICE_KIND, spec, revision: 0 }];
  if (backendTls) resources.push({ kind: BACKEND_TLS_KIND, spec: backendTls, revision: 0 });
  return summarizeExternal({ ...name, resources });
}
