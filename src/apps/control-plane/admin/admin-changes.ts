import type { PolicyService } from "../../../api/policy-service.ts";
import type { RegistryService } from "../../../api/registry-service.ts";
import type { WeightService } from "../../../api/weight-service.ts";
import type { LeaseKey } from "../../../registry/core/registry.ts";
import { NO_METADATA } from "../../../shared/core/instance.ts";
import {
  DEFAULT_NAMESPACE,
  type InstanceId,
  isInstanceId,
  isName,
  type RegistrationId,
  serviceKey,
} from "../../../shared/core/names.ts";
import { quoteUntrusted } from "../../../shared/core/text.ts";
import { invalidArgument } from "../../../shared/core/violations.ts";
import type { AdminPostRequest, AdminPostRoutes } from "../../../shared/http/admin-http.ts";
import type { HttpAnswer } from "../../../shared/http/http-answer.ts";

type Fields = AdminPostRequest["fields"];

/** Options for a change without an etag check, because the caller has just seen the current value. */
const UNCONDITIONAL_CHANGE = { etag: "", isValidateOnly: false, requestId: "" };

/**
 * The admin port's `POST` routes, which require the same rights as over gRPC. All accept `service` and `namespace`.
 * `/drain`, `/undrain` and `/evict` also need `instance`; an optional `registration` restricts the change to that
 * registration. `/weight` needs `instance` and `weight` (`null` resets the weight).
 */
export function adminPostRoutes({
  registry,
  policies,
  weights,
}: {
  readonly registry: RegistryService;
  readonly policies: PolicyService;
  readonly weights: WeightService;
}): AdminPostRoutes {
  return {
    "/drain": async ({ caller, fields, signal }) =>
      done(await registry.drain(caller, leaseIn(fields), undefined, signal)),
    "/undrain": async ({ caller, fields }) =>
      done({ operatorRevision: await registry.undrain(caller, leaseIn(fields)) }),
    "/evict": async ({ caller, fields }) =>
      done({ registration: await registry.evict(caller, leaseIn(fields)) }),
    "/policy": (change) => changePolicy(policies, change),
    "/weight": async ({ caller, fields }) => {
      const { weight } = fields;
      if (weight !== null && typeof weight !== "number")
        throw wrong("weight", "is not a number, or null to reset it");
      const instance = { instanceId: leaseIn(fields).instanceId, labels: NO_METADATA };
      const change = { ...serviceIn(fields), ...instance, weight: weight ?? undefined };
      return done(await weights.set(caller, change));
    },
  };
}

/** Sets a service's policy from the `balancing` field (policy file syntax). `""` deletes the policy. */
async function changePolicy(
  policies: PolicyService,
  { caller, fields }: AdminPostRequest,
): Promise<HttpAnswer> {
  const { namespace, service } = serviceIn(fields);
  const balancing = textIn(fields, "balancing");
  if (balancing === "") {
    await policies.delete(caller, serviceKey(namespace, service), UNCONDITIONAL_CHANGE);
    return done({});
  }
  const { revision } = await policies.apply(
    caller,
    { namespace, service, balancing },
    UNCONDITIONAL_CHANGE,
  );
  return done({ revision });
}

function done(body: unknown): HttpAnswer {
  return { status: 200, body };
}

function leaseIn(fields: Fields): LeaseKey {
  const { namespace, service } = serviceIn(fields);
  const instance = textIn(fields, "instance");
  if (!isInstanceId(instance))
    throw wrong("instance", `${quoteUntrusted(instance)} is not an instance id`);
  const registration = textIn(fields, "registration");
  if (registration !== "" && !isInstanceId(registration)) {
    throw wrong("registration", `${quoteUntrusted(registration)} is not a registration id`);
  }
  return {
    service: serviceKey(namespace, service),
    instanceId: instance as InstanceId,
    registrationId: registration as RegistrationId,
  };
}

function serviceIn(fields: Fields): { readonly namespace: string; readonly service: string } {
  const namespace = textIn(fields, "namespace") || DEFAULT_NAMESPACE;
  if (!isName(namespace)) throw wrong("namespace", `${quoteUntrusted(namespace)} is not a name`);
  const service = textIn(fields, "service");
  if (!isName(service))
    throw wrong("service", `${quoteUntrusted(service)} is not the name of a service`);
  return { namespace, service };
}

function textIn(fields: Fields, name: string): string {
  const value = Object.hasOwn(fields, name) ? fields[name] : "";
  if (typeof value === "string") return value;
  throw wrong(name, "is not a text");
}

function wrong(field: string, description: string): Error {
  return invalidArgument([{ field, description }]);
}
