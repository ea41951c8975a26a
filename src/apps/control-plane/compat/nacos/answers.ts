import { invalidArgument } from "../../../../core/model/violations.ts";
import type { Principal } from "../../../../ports/authorizer.ts";
import type { RegistryService } from "../../../../ports/registry-service.ts";
import { namespaceOf, prefixOf, serviceOf } from "./names.ts";
import type { Registrations } from "./registrations.ts";
import {
  batchRequest,
  instanceRequest,
  listRequest,
  queryRequest,
  read,
  subscribeRequest,
} from "./requests.ts";
import type { Subscriptions } from "./subscriptions.ts";

/** A client whose stream is open. */
export interface NacosClient {
  readonly registry: RegistryService;
  readonly caller: Principal;
  readonly registrations: Registrations;
  readonly subscriptions: Subscriptions;
}

interface Answer {
  /** Of the answer. */
  readonly type: string;
  /** Fields that clients need in a refusal, too. */
  readonly nothing?: object;
  /** @throws MeshError */
  answer(client: NacosClient, body: unknown): object | Promise<object>;
}

/** By the type of the request. */
export const ANSWERS: ReadonlyMap<string, Answer> = new Map<string, Answer>([
  ["HealthCheckRequest", { type: "HealthCheckResponse", answer: () => ({}) }],
  ["InstanceRequest", { type: "InstanceResponse", answer: changeInstance }],
  ["BatchInstanceRequest", { type: "BatchInstanceResponse", answer: changeInstances }],
  ["SubscribeServiceRequest", { type: "SubscribeServiceResponse", answer: subscribe }],
  ["ServiceQueryRequest", { type: "QueryServiceResponse", answer: query }],
  [
    "ServiceListRequest",
    { type: "ServiceListResponse", nothing: { count: 0, serviceNames: [] }, answer: list },
  ],
]);

async function changeInstance({ registrations }: NacosClient, body: unknown): Promise<object> {
  const { type, instance, ...name } = read(instanceRequest, body);
  const isKnown = type === "registerInstance" || type === "deregisterInstance";
  if (!isKnown) {
    const description = "is neither registerInstance nor deregisterInstance";
    throw invalidArgument([{ field: "type", description }]);
  }
  await registrations.publish(serviceOf(name), type === "registerInstance" ? [instance] : []);
  return { type };
}

async function changeInstances({ registrations }: NacosClient, body: unknown): Promise<object> {
  const { instances, ...name } = read(batchRequest, body);
  await registrations.publish(serviceOf(name), instances);
  return { type: "batchRegisterInstance" };
}

async function subscribe({ subscriptions }: NacosClient, body: unknown): Promise<object> {
  const { subscribe, ...wanted } = read(subscribeRequest, body);
  if (subscribe) return { serviceInfo: await subscriptions.subscribe(wanted) };
  subscriptions.unsubscribe(wanted);
  return {};
}

async function query({ subscriptions }: NacosClient, body: unknown): Promise<object> {
  const { cluster, healthyOnly, ...name } = read(queryRequest, body);
  const wanted = { ...name, clusters: cluster, isHealthyOnly: healthyOnly };
  return { serviceInfo: await subscriptions.query(wanted) };
}

function list({ registry, caller }: NacosClient, body: unknown): object {
  const { namespace, groupName, pageNo, pageSize } = read(listRequest, body);
  const prefix = prefixOf(groupName);
  const names = registry
    .catalog(caller, namespaceOf(namespace))
    .services()
    .filter(({ service, size }) => size > 0 && service.startsWith(prefix))
    .map(({ service }) => service.slice(prefix.length))
    .sort();
  const start = (pageNo - 1) * pageSize;
  return { count: names.length, serviceNames: names.slice(start, start + pageSize) };
}
