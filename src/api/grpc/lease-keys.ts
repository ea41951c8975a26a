import type { LeaseKey as LeaseKeyMessage } from "../../gen/weir/v1/registry.ts";
import type { LeaseKey } from "../../registry/core/registry.ts";
import type { PageRequest } from "../../registry/page.ts";
import { checkBatchLimit } from "../../shared/core/batch-limit.ts";
import { MeshError } from "../../shared/core/mesh-error.ts";
import {
  DEFAULT_NAMESPACE,
  type InstanceId,
  isInstanceId,
  isName,
  type RegistrationId,
  type ServiceKey,
  serviceKey,
} from "../../shared/core/names.ts";
import { quoteUntrusted } from "../../shared/core/text.ts";

/** @param field the name of the batch's field. @throws MeshError INVALID_ARGUMENT naming the field */
export function leaseKeysFromWire(messages: readonly LeaseKeyMessage[], field: string): LeaseKey[] {
  checkBatchLimit(messages.length, field);
  return messages.map((message, i) => leaseKeyFromWire(message, `leases[${i}]`));
}

/** @throws MeshError INVALID_ARGUMENT naming the field below `path`. */
export function leaseKeyFromWire(message: LeaseKeyMessage | undefined, path: string): LeaseKey {
  if (message === undefined) throw invalid(path, "is missing; name an instance");
  const { namespace, service } = serviceNameFromWire(message, `${path}.`);
  if (!isInstanceId(message.instanceId)) {
    throw invalid(
      `${path}.instance_id`,
      `${quoteUntrusted(message.instanceId)} is not an instance id`,
    );
  }
  if (message.registrationId !== "" && !isInstanceId(message.registrationId)) {
    throw invalid(
      `${path}.registration_id`,
      `${quoteUntrusted(message.registrationId)} is not a registration id`,
    );
  }
  return {
    service: serviceKey(namespace, service),
    instanceId: message.instanceId as InstanceId,
    registrationId: message.registrationId as RegistrationId,
  };
}

/** @throws MeshError INVALID_ARGUMENT naming the field. */
export function serviceNameFromWire(
  message: { readonly namespace: string; readonly service: string },
  prefix = "",
): { namespace: string; service: string } {
  const namespace = message.namespace === "" ? DEFAULT_NAMESPACE : message.namespace;
  if (!isName(namespace)) throw invalid(`${prefix}namespace`, nameRule(namespace));
  if (!isName(message.service)) throw invalid(`${prefix}service`, nameRule(message.service));
  return { namespace, service: message.service };
}

export function serviceKeyFromWire(message: Parameters<typeof serviceNameFromWire>[0]): ServiceKey {
  const { namespace, service } = serviceNameFromWire(message);
  return serviceKey(namespace, service);
}

/** @returns `""` for all namespaces. @throws MeshError INVALID_ARGUMENT */
export function namespaceFromWire({ namespace }: { readonly namespace: string }): string {
  if (namespace !== "" && !isName(namespace)) throw invalid("namespace", nameRule(namespace));
  return namespace;
}

/** The page size defaults to 100 and may not exceed 1,000. */
export function pageFromWire(message: { pageSize: number; pageToken: string }): PageRequest {
  if (message.pageSize > 1_000) throw invalid("page_size", `${message.pageSize} is more than 1000`);
  return { size: message.pageSize === 0 ? 100 : message.pageSize, token: message.pageToken };
}

function nameRule(text: string): string {
  if (text === "") return "is empty";
  return `${quoteUntrusted(text)} is not a name: 1..63 of a-z, 0-9 and -, not at the ends`;
}

function invalid(field: string, description: string): MeshError {
  return new MeshError("INVALID_ARGUMENT", `${field} ${description}`, {
    violations: [{ field, description }],
  });
}
