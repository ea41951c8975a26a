import type { BinaryWriter } from "@bufbuild/protobuf/wire";
import type { Removal as RemovalMessage } from "../../gen/weir/v1/discovery.ts";
import {
  Endpoint as EndpointMessage,
  RemovalReason as ReasonCode,
  EndpointState as StateCode,
} from "../../gen/weir/v1/types.ts";
import type { ContentVersion, Endpoint, EndpointRemoval, RemovalReason } from "../core/endpoint.ts";
import type { InstanceId, RegistrationId } from "../core/names.ts";
import {
  addressFromWire,
  addressToWire,
  localityFromWire,
  localityToWire,
  metadataFromWire,
  metadataToWire,
  portsFromWire,
  portsToWire,
  safeIntegerFromWire,
} from "./parts.ts";
import { enumShape } from "./shape.ts";
import { encodeShared } from "./shared-writer.ts";

/**
 * Encoded endpoints. An endpoint is immutable, so it is encoded once for all updates that contain it. The
 * bytes are freed with the endpoint.
 */
const encoded = new WeakMap<Endpoint, Uint8Array>();

/** The bytes of a `weir.v1.Endpoint`. They are shared and must not be changed. */
export function encodeEndpoint(endpoint: Endpoint): Uint8Array {
  const known = encoded.get(endpoint);
  if (known !== undefined) return known;
  const bytes = encodeShared(EndpointMessage, endpointToWire(endpoint));
  encoded.set(endpoint, bytes);
  return bytes;
}

/** Writes a length-prefixed `weir.v1.Endpoint`. It uses the bytes of `encodeEndpoint` if they exist, but keeps no new ones. */
export function writeEndpoint(endpoint: Endpoint, to: BinaryWriter): void {
  const known = encoded.get(endpoint);
  if (known === undefined) EndpointMessage.encode(endpointToWire(endpoint), to.fork()).join();
  else to.bytes(known);
}

export function endpointToWire(endpoint: Endpoint): EndpointMessage {
  return {
    id: endpoint.id,
    registrationId: endpoint.registrationId,
    address: addressToWire(endpoint.address),
    ports: portsToWire(endpoint.ports),
    weight: endpoint.weight,
    priority: endpoint.priority,
    locality: localityToWire(endpoint.locality),
    state: endpointStateToWire(endpoint.state),
    metadata: metadataToWire(endpoint.metadata),
    hash: endpoint.hash,
    operatorRevision: BigInt(endpoint.operatorRevision),
    firstRegistered: BigInt(endpoint.firstRegistered ?? 0),
    contentVersion: versionToWire(endpoint.contentVersion),
    inMaintenance: endpoint.isInMaintenance === true,
  };
}

/**
 * Converts without validation, because agents reject unusable endpoints one by one. An address of an
 * unknown kind becomes `NO_ADDRESS`.
 *
 * @throws MeshError PROTOCOL_VIOLATION for a revision or time above 2^53 - 1.
 */
export function endpointFromWire(message: EndpointMessage): Endpoint {
  return {
    id: message.id as InstanceId,
    registrationId: message.registrationId as RegistrationId,
    address: addressFromWire(message.address),
    ports: portsFromWire(message.ports),
    weight: message.weight,
    priority: message.priority,
    locality: localityFromWire(message.locality),
    state: endpointStateFromWire(message.state),
    metadata: metadataFromWire(message.metadata),
    hash: message.hash,
    operatorRevision: safeIntegerFromWire(message.operatorRevision, "operator_revision"),
    firstRegistered: safeIntegerFromWire(message.firstRegistered, "first_registered"),
    ...versionFromWire(message.contentVersion),
    ...(message.inMaintenance && { isInMaintenance: true }),
  };
}

function versionToWire(version: ContentVersion = []): bigint[] {
  return version.map(BigInt);
}

/** Twice as many as this release sends. */
const MAX_VERSION_PARTS = 8;

function versionFromWire(numbers: readonly bigint[]): Pick<Endpoint, "contentVersion"> {
  if (numbers.length === 0) return {};
  // The largest 64-bit numbers round up to a value that a replica could not encode for its agents.
  const parts = numbers.slice(0, MAX_VERSION_PARTS);
  return { contentVersion: parts.map((one) => Math.min(Number(one), Number.MAX_SAFE_INTEGER)) };
}

/** Unknown states of newer servers become `unhealthy`, so that the endpoint is not picked. */
export const { read: endpointStateFromWire, write: endpointStateToWire } = enumShape(
  StateCode,
  "ENDPOINT_STATE",
  "unhealthy",
);

export function removalToWire({
  id,
  registrationId,
  reason,
  contentVersion,
}: EndpointRemoval): RemovalMessage {
  return {
    id,
    registrationId,
    reason: removalReasonToWire(reason),
    contentVersion: versionToWire(contentVersion),
  };
}

export function removalFromWire({
  id,
  registrationId,
  reason,
  contentVersion,
}: RemovalMessage): EndpointRemoval {
  return {
    id: id as InstanceId,
    registrationId: registrationId as RegistrationId,
    reason: removalReasonFromWire(reason),
    ...versionFromWire(contentVersion),
  };
}

const REASON = enumShape(ReasonCode, "REMOVAL_REASON", "expired");

export const removalReasonToWire: (reason: RemovalReason) => ReasonCode = REASON.write;

/** Maps unknown reasons from newer servers to `expired`, the reason that least restricts the instance's return. */
export function removalReasonFromWire(code: ReasonCode): RemovalReason {
  const reason = REASON.read(code);
  // Only clients of `WatchEndpoints` receive `filtered`.
  return reason === "filtered" ? "expired" : reason;
}
