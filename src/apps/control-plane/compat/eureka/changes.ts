import type { RegistryService } from "../../../../api/registry-service.ts";
import type { LeaseKey, LeaseResult } from "../../../../registry/core/registry.ts";
import { renewsAtAnyReplica } from "../../../../shared/core/eureka-native.ts";
import { invalidArgument } from "../../../../shared/core/violations.ts";
import type { HttpAnswer } from "../../../../shared/http/http-answer.ts";
import { callerNamespace } from "../caller-namespace.ts";
import type { RegistryHttpRequest } from "../http/registry-http.ts";
import { eurekaStatusOf, toEurekaInstance } from "./entry.ts";
import { EUREKA_STATUSES, parseEurekaStatus } from "./fields.ts";
import { splitEurekaMetadata } from "./kept-fields.ts";
import { eurekaServiceKeyOf, toInstanceId } from "./names.ts";
import { decodeEurekaNative } from "./native.ts";
import { parseEurekaRegistration } from "./registration.ts";

const DONE: HttpAnswer = { status: 200, body: "" };

/** eureka-js-client treats any status other than 204 as a failure. */
const REGISTERED: HttpAnswer = { status: 204, body: "" };

/** A 404 response makes Eureka clients register again. */
const REGISTER_AGAIN: HttpAnswer = {
  status: 404,
  body: "this instance is not registered, or with another status: register it\n",
};

/**
 * @param names the path after the prefix: `apps`, the application, the instance, and `status` for an operator's
 * override
 * @returns `undefined` for a request that is not part of Eureka's API
 */
export function handleEurekaChange(
  registry: RegistryService,
  request: RegistryHttpRequest,
  [resource, application, id, part, ...more]: readonly string[],
): HttpAnswer | Promise<HttpAnswer> | undefined {
  if (resource !== "apps" || application === undefined || more.length > 0) return undefined;
  const { method, caller, body } = request;
  const namespace = callerNamespace(caller);
  if (id === undefined) {
    if (method !== "POST") return undefined;
    registry.register(caller, () =>
      parseEurekaRegistration(registry, namespace, application, body),
    );
    return REGISTERED;
  }
  const instanceId = toInstanceId(id);
  const lease: LeaseKey = {
    service: eurekaServiceKeyOf(registry, namespace, application, instanceId),
    instanceId,
    registrationId: "",
  };
  const call = part === undefined ? method : `${method} ${part}`;
  return Object.hasOwn(INSTANCE_CALL_HANDLERS, call)
    ? INSTANCE_CALL_HANDLERS[call]?.(registry, request, lease)
    : undefined;
}

type Call = (
  registry: RegistryService,
  request: RegistryHttpRequest,
  lease: LeaseKey,
) => HttpAnswer | Promise<HttpAnswer>;

export const INSTANCE_CALL_HANDLERS: Readonly<Record<string, Call>> = {
  PUT: heartbeat,
  async DELETE(registry, { caller }, lease) {
    await registry.deregister(caller, lease);
    return DONE;
  },
  /** Starts or ends an instance's maintenance. Unlike `weir maintenance`, it does not wait for callers. */
  async "PUT status"(registry, request, lease) {
    const { caller, query, signal } = request;
    const status = EUREKA_STATUSES.find((known) => known === query.get("value")?.toUpperCase());
    if (status === undefined) {
      const description = `must be one of ${EUREKA_STATUSES.join(", ")}`;
      throw invalidArgument([{ field: "value", description }]);
    }
    if (status === "UP" || status === "UNKNOWN") return removeOverride(registry, request, lease);
    await registry.drain(caller, lease, 0, signal);
    await registry.maintenance.startFor("Eureka", caller, {
      target: lease,
      reason: `Eureka status ${status}`,
    });
    return DONE;
  },
  "PUT metadata"(registry, { caller, query }, lease) {
    const record = registry.find(caller, lease);
    if (record === undefined || !renewsAtAnyReplica(record.instance)) return REGISTER_AGAIN;
    const entry = toEurekaInstance(record.service.name, record.endpoint);
    // Keeps the status that the instance reported, ignoring an operator's override.
    const status =
      splitEurekaMetadata(record.endpoint).kept.status ??
      (record.instance.health === "healthy" ? "UP" : "DOWN");
    const metadata = {
      ...entry.metadata,
      ...Object.fromEntries([...query].filter(([key]) => key !== "token")),
    };
    const lastDirtyTimestamp = decodeEurekaNative(record.instance.native).dirtyMs;
    const body = JSON.stringify({ instance: { ...entry, status, metadata, lastDirtyTimestamp } });
    registry.register(caller, () =>
      parseEurekaRegistration(registry, record.service.namespace, entry.app, body),
    );
    return DONE;
  },
  "DELETE status": removeOverride,
};

async function removeOverride(
  registry: RegistryService,
  { caller }: RegistryHttpRequest,
  lease: LeaseKey,
): Promise<HttpAnswer> {
  // For an unknown instance, the undrain reports why it is unknown.
  if (registry.holderOf(lease.service, lease.instanceId) === undefined)
    await registry.undrain(caller, lease);
  await registry.maintenance.endFor(caller, lease);
  return DONE;
}

/**
 * Renews the lease. Asks the client to register again if it reports a different status or a newer change than the
 * registry has, for example because a server crash lost its last registration.
 */
function heartbeat(
  registry: RegistryService,
  { caller, query }: RegistryHttpRequest,
  lease: LeaseKey,
): HttpAnswer | Promise<HttpAnswer> {
  const answerTo = ([result]: readonly LeaseResult[]): HttpAnswer => {
    if (result !== "renewed") return REGISTER_AGAIN;
    const status = query.get("status");
    const record = status === null ? undefined : registry.find(caller, lease);
    if (status === null || record === undefined) return DONE;
    const { dirtyMs } = decodeEurekaNative(record.instance.native);
    if (dirtyMs > 0 && Number(query.get("lastDirtyTimestamp")) > dirtyMs) return REGISTER_AGAIN;
    if (record.isDraining) return DONE;
    return eurekaStatusOf(record.endpoint) === parseEurekaStatus(status) ? DONE : REGISTER_AGAIN;
  };
  const results = registry.renew(caller, [lease]);
  return results instanceof Promise ? results.then(answerTo) : answerTo(results);
}
