import { BinaryWriter } from "@bufbuild/protobuf/wire";
import {
  Digest as DigestMessage,
  UpdateKind as KindCode,
  type Nonce as NonceMessage,
  Removal as RemovalMessage,
  type ResourceAck as ResourceAckMessage,
  ResourceType,
  type ResourceUpdate,
  ResourceUpdate as ResourceUpdateMessage,
  type ResumeToken as ResumeTokenMessage,
} from "../../gen/weir/v1/discovery.ts";
import type { Service as ServiceMessage } from "../../gen/weir/v1/types.ts";
import { EMPTY_DIGEST, type EndpointSetDigest } from "../../shared/core/digest.ts";
import { MeshError } from "../../shared/core/mesh-error.ts";
import {
  encodeEndpoint,
  endpointFromWire,
  removalFromWire,
  removalToWire,
} from "../../shared/wire/endpoint.ts";
import { defaultsToWire, uncheckedDefaults } from "../../shared/wire/instance.ts";
import { safeIntegerFromWire } from "../../shared/wire/parts.ts";
import { encodePosition, positionsFromWire } from "../../shared/wire/positions.ts";
import { enumShape } from "../../shared/wire/shape.ts";
import type {
  EndpointsUpdate,
  ResourceAck,
  ResumeToken,
  ServiceUpdate,
  UpdateKind,
  UpdateNonce,
  WatchUpdate,
} from "../core/update.ts";
import type { UpdateEncoder } from "../update-encoder.ts";

/** Tags of length-delimited fields: field number * 8 + 2. */
const WATCH_RESPONSE_UPDATE = 18;
const UPSERTS = 98;
const REMOVALS = 106;
const DIGEST = 114;
const POSITIONS = 122;
const RESTARTING = 130;

/**
 * Encodes an update as a complete `weir.v1.WatchResponse`, once for all watchers. Matches the generated encoder's
 * output, but uses cached endpoint bytes. Returns a Buffer, which grpc-js requires.
 */
export function encodeUpdate(update: WatchUpdate): Buffer {
  const writer = new BinaryWriter();
  if (update.type === "service") {
    ResourceUpdateMessage.encode(serviceUpdateToWire(update), writer);
  } else {
    writeEndpoints(writer, update);
  }
  const body = writer.finish();
  return asBuffer(writer.uint32(WATCH_RESPONSE_UPDATE).bytes(body).finish());
}

function writeEndpoints(writer: BinaryWriter, update: EndpointsUpdate): void {
  ResourceUpdateMessage.encode(endpointsHeadToWire(update), writer);
  for (const endpoint of update.upserts) writer.uint32(UPSERTS).bytes(encodeEndpoint(endpoint));
  for (const removal of update.removals) {
    RemovalMessage.encode(removalToWire(removal), writer.uint32(REMOVALS).fork()).join();
  }
  DigestMessage.encode(update.digest, writer.uint32(DIGEST).fork()).join();
  for (const position of update.positions ?? []) {
    encodePosition(position, writer.uint32(POSITIONS).fork()).join();
  }
  for (const endpoint of update.restarting ?? [])
    writer.uint32(RESTARTING).bytes(encodeEndpoint(endpoint));
}

function serviceUpdateToWire(update: ServiceUpdate): ResourceUpdate {
  return {
    type: ResourceType.RESOURCE_TYPE_SERVICE,
    namespace: update.namespace,
    service: update.service,
    kind: KindCode.UPDATE_KIND_SNAPSHOT,
    fromVersion: 0n,
    version: BigInt(update.version),
    chunk: 0,
    lastChunk: true,
    settled: update.settled,
    exists: true,
    serviceRecord: serviceRecordToWire(update),
    upserts: [],
    removals: [],
    digest: undefined,
    positions: [],
    restarting: [],
  };
}

/** Leaves the instance counts at 0, because they change with every endpoint and only operators' listings use them. */
export function serviceRecordToWire({
  namespace,
  service,
  defaults,
  resources = [],
  resourcesPosition: position,
}: Pick<ServiceUpdate, "namespace" | "service" | "resources" | "resourcesPosition"> & {
  readonly defaults?: ServiceUpdate["defaults"];
}): ServiceMessage {
  return {
    namespace,
    name: service,
    defaults: defaults && defaultsToWire(defaults),
    instanceCount: 0,
    healthyCount: 0,
    hasConflictingDefaults: false,
    portProtocols: [],
    resources: resources.map((one) => ({ ...one, revision: BigInt(one.revision) })),
    resourcesPosition: position && {
      store: BigInt(position.store),
      revision: BigInt(position.revision),
    },
  };
}

export function serviceResourcesFromWire(
  record: ServiceMessage | undefined,
): Pick<ServiceUpdate, "resources" | "resourcesPosition"> {
  const resources = record?.resources.map((one) => ({ ...one, revision: Number(one.revision) }));
  const { store, revision } = record?.resourcesPosition ?? {};
  return {
    ...(resources?.length ? { resources } : {}),
    ...(revision !== undefined && {
      resourcesPosition: { store: Number(store), revision: Number(revision) },
    }),
  };
}

/** Converts the fields that precede the lists and the digest, which the caller appends in field number order. */
function endpointsHeadToWire(update: EndpointsUpdate): ResourceUpdate {
  return {
    type: ResourceType.RESOURCE_TYPE_ENDPOINTS,
    namespace: update.namespace,
    service: update.service,
    kind: KIND.write(update.kind),
    fromVersion: BigInt(update.fromVersion),
    version: BigInt(update.version),
    chunk: update.chunk,
    lastChunk: update.isLastChunk,
    settled: update.settled,
    exists: update.exists,
    serviceRecord: undefined,
    upserts: [],
    removals: [],
    digest: undefined,
    positions: [],
    restarting: [],
  };
}

const KIND = enumShape(KindCode, "UPDATE_KIND", undefined);
const TYPE = enumShape(ResourceType, "RESOURCE_TYPE", undefined);

/**
 * Converts an update that an agent received. Endpoints are not validated; see `endpointFromWire`.
 *
 * @throws MeshError PROTOCOL_VIOLATION for an unknown type or kind.
 */
export function updateFromWire(message: ResourceUpdate): WatchUpdate {
  const { namespace, service, settled } = message;
  const version = safeIntegerFromWire(message.version, "version");
  if (resourceTypeFromWire(message.type) === "service") {
    const defaults = uncheckedDefaults(message.serviceRecord?.defaults);
    return {
      type: "service",
      namespace,
      service,
      version,
      settled,
      defaults,
      ...serviceResourcesFromWire(message.serviceRecord),
    };
  }
  return {
    type: "endpoints",
    kind: kindFromWire(message.kind),
    namespace,
    service,
    fromVersion: safeIntegerFromWire(message.fromVersion, "from_version"),
    version,
    chunk: message.chunk,
    isLastChunk: message.lastChunk,
    settled,
    exists: message.exists,
    upserts: message.upserts.map(endpointFromWire),
    removals: message.removals.map(removalFromWire),
    digest: digestFromWire(message.digest),
    ...(message.positions.length > 0 && { positions: positionsFromWire(message.positions) }),
    ...(message.restarting.length > 0 && { restarting: message.restarting.map(endpointFromWire) }),
  };
}

function kindFromWire(code: KindCode): UpdateKind {
  const kind = KIND.read(code);
  if (kind === undefined) throw unknownCode("kind", code);
  return kind;
}

function resourceTypeFromWire(code: ResourceType): UpdateNonce["type"] {
  const type = TYPE.read(code);
  if (type === undefined) throw unknownCode("type", code);
  return type;
}

function unknownCode(field: string, code: number): MeshError {
  const message = `unknown resource ${field} ${code}; is the peer a newer Weir?`;
  return new MeshError("PROTOCOL_VIOLATION", message);
}

function nonceToWire(nonce: UpdateNonce): NonceMessage {
  const { namespace, service, chunk } = nonce;
  const type = TYPE.write(nonce.type);
  return { type, namespace, service, version: BigInt(nonce.version), chunk };
}

/** @throws MeshError PROTOCOL_VIOLATION if the nonce is missing or has an unknown type. */
export function nonceFromWire(message: NonceMessage | undefined): UpdateNonce {
  if (message === undefined) {
    throw new MeshError(
      "PROTOCOL_VIOLATION",
      "an acknowledgement without nonce; send the update's nonce back",
    );
  }
  const { namespace, service, chunk } = message;
  const type = resourceTypeFromWire(message.type);
  return {
    type,
    namespace,
    service,
    version: safeIntegerFromWire(message.version, "version"),
    chunk,
  };
}

export function ackToWire(ack: ResourceAck): ResourceAckMessage {
  const { rejected, digestMismatch, held } = ack;
  return { nonce: nonceToWire(ack.nonce), rejected: [...rejected], digestMismatch, held };
}

/** @throws MeshError PROTOCOL_VIOLATION without a usable nonce. */
export function ackFromWire(message: ResourceAckMessage): ResourceAck {
  const { rejected, digestMismatch, held } = message;
  return { nonce: nonceFromWire(message.nonce), rejected, digestMismatch, held };
}

export function resumeTokenToWire({ epoch, version, digest }: ResumeToken): ResumeTokenMessage {
  return { epoch: BigInt(epoch), version: BigInt(version), digest: { ...digest } };
}

/** @returns `undefined` when the agent has no state to resume from. */
export function resumeTokenFromWire(
  message: ResumeTokenMessage | undefined,
): ResumeToken | undefined {
  if (message === undefined) return undefined;
  return {
    epoch: safeIntegerFromWire(message.epoch, "resume.epoch"),
    version: safeIntegerFromWire(message.version, "resume.version"),
    digest: digestFromWire(message.digest),
  };
}

function digestFromWire(message: DigestMessage | undefined): EndpointSetDigest {
  return message === undefined ? EMPTY_DIGEST : { count: message.count, sum: message.sum };
}

/** Encodes each endpoint once, and each update once for all watchers. */
export const updateEncoder: UpdateEncoder = {
  encode: encodeUpdate,
  sizeOf: (endpoint) => encodeEndpoint(endpoint).length,
};

/** Wraps the bytes in a Buffer without copying them. */
export function asBuffer(bytes: Uint8Array): Buffer {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
}
