import type { BinaryWriter } from "@bufbuild/protobuf/wire";
import { OriginPosition as PositionMessage } from "../../gen/weir/v1/discovery.ts";
import { MAX_VECTOR_ENTRIES, type OriginPosition } from "../core/version-vector.ts";
import { safeIntegerFromWire } from "./parts.ts";

export function encodePosition(position: OriginPosition, writer: BinaryWriter): BinaryWriter {
  return PositionMessage.encode(positionToWire(position), writer);
}

export function positionToWire({ replicaId, epoch, sequence }: OriginPosition): PositionMessage {
  return { replicaId, epoch: BigInt(epoch), sequence: BigInt(sequence) };
}

/** Reads at most 64 positions. @throws MeshError PROTOCOL_VIOLATION for a number above 2^53 - 1. */
export function positionsFromWire(messages: readonly PositionMessage[]): OriginPosition[] {
  return messages.slice(0, MAX_VECTOR_ENTRIES).map(({ replicaId, epoch, sequence }) => ({
    replicaId,
    epoch: safeIntegerFromWire(epoch, "position.epoch"),
    sequence: safeIntegerFromWire(sequence, "position.sequence"),
  }));
}
