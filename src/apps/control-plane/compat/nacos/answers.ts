import type { z } from "zod";
import type { RegistryService } from "../../../../api/registry-service.ts";
import { notSyncedError } from "../../../../registry/find-record.ts";
import { parseRequest } from "../../../../shared/config/parse-request.ts";
import { invalidArgument } from "../../../../shared/core/violations.ts";
import type { Principal } from "../../../../shared/listener/authorizer.ts";
import { decodeNativeField, groupPrefixOf, serviceForNacosName, toWeirNamespace } from "./names.ts";
import type { NacosRegistrations } from "./registrations.ts";
import {
  batchRequest,
  instanceRequest,
  listRequest,
  queryRequest,
  subscribeRequest,
} from "./requests.ts";
import type { NacosSubscriptions } from "./subscriptions.ts";

/** The server-side state of a Nacos client with an open stream. */
export interface NacosClient {
  readonly registry: RegistryService;
  readonly caller: Principal;
  readonly registrations: NacosRegistrations;
  readonly subscriptions: NacosSubscriptions;
}

interface Answer {
  readonly type: string;
  /** The fields that clients require even in an error response. */
  readonly nothing?: object;
  /** @throws MeshError */
  answer(client: NacosClient, body: unknown): object | Promise<object>;
}

export const NACOS_REQUEST_HANDLERS: ReadonlyMap<string, Answer> = new Map<string, Answer>([
  ["HealthCheckRequest", { type: "HealthCheckResponse", answer: () => ({}) }],
  ["InstanceRequest", { type: "InstanceResponse", answer: changeInstance }],
  ["BatchInstanceRequest", { type: "BatchInstanceResponse", answer: changeInstances }],
  ["SubscribeServiceRequest", { type: "SubscribeServiceResponse", answer: subscribe }],
  ["ServiceQueryRequest", { type: "QueryServiceResponse", answer: query }],
  [
    "ServiceListRequest",
    {
      type: "ServiceListResponse",
      nothing: { count: 0, serviceNames: [] },
      answer: (client, body) => listServiceNames(client, parseRequest(listRequest, body)),
    },
  ],
]);

async function changeInstance(
  { registry, registrations }: NacosClient,
  body: unknown,
): Promise<object> {
  const { type, instance, ...name } = parseRequest(instanceRequest, body);
  const isKnown = type === "registerInstance" || type === "deregisterInstance";
  if (!isKnown) {
    const description = "is neither registerInstance nor deregisterInstance";
    throw invalidArgument([{ field: "type", description }]);
  }
  await registrations.publish(
    serviceForNacosName(registry, name),
    name,
    type === "registerInstance" ? [instance] : [],
  );
  return { type };
}

async function changeInstances(
  { registry, registrations }: NacosClient,
  body: unknown,
): Promise<object> {
  const { instances, ...name } = parseRequest(batchRequest, body);
  await registrations.publish(serviceForNacosName(registry, name), name, instances);
  return { type: "batchRegisterInstance" };
}

async function subscribe({ subscriptions }: NacosClient, body: unknown): Promise<object> {
  const { subscribe, ...wanted } = parseRequest(subscribeRequest, body);
  if (subscribe) return { serviceInfo: await subscriptions.subscribe(wanted) };
  subscriptions.unsubscribe(wanted);
  return {};
}

async function query({ subscriptions }: NacosClient, body: unknown): Promise<object> {
  const { cluster, healthyOnly, ...name } = parseRequest(queryRequest, body);
  const wanted = { ...name, clusters: cluster, isHealthyOnly: healthyOnly };
  return { serviceInfo: await subscriptions.query(wanted) };
}

export function listServiceNames(
  { registry, caller }: Pick<NacosClient, "registry" | "caller">,
  { namespace, groupName, pageNo, pageSize }: z.output<typeof listRequest>,
): { readonly count: number; readonly serviceNames: readonly string[] } {
  const prefix = groupPrefixOf(groupName);
  const catalog = registry.catalog(caller, toWeirNamespace(namespace));
  const names = catalog
    .services()
    .filter(({ size }) => size > 0)
    .flatMap(({ key, service }) => {
      const own = decodeNativeField(registry.holderOf(key)?.instance.native);
      if (own === undefined) return service.startsWith(prefix) ? service.slice(prefix.length) : [];
      return own.groupName === groupName && own.namespace === (namespace || "public")
        ? own.serviceName
        : [];
    })
    .sort();
  if (names.length === 0 && !registry.knowledge.canReportNotFound)
    throw notSyncedError("any service");
  // As in Nacos, page 0 is also the first page. Dubbo asks for it.
  const start = Math.max(0, pageNo - 1) * pageSize;
  return { count: names.length, serviceNames: names.slice(start, start + pageSize) };
}
