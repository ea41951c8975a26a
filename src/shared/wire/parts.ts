import {
  type Address as AddressMessage,
  type Locality as LocalityMessage,
  type Port as PortMessage,
  Protocol as ProtocolCode,
} from "../../gen/weir/v1/types.ts";
import {
  type Address,
  type Locality,
  type Metadata,
  NO_LOCALITY,
  NO_METADATA,
  type Port,
} from "../core/instance.ts";
import { MeshError } from "../core/mesh-error.ts";
import { NO_ADDRESS } from "../core/validate-address.ts";
import { enumShape } from "./shape.ts";

/** A missing or unknown kind of address becomes `NO_ADDRESS`. */
export function addressFromWire(message: AddressMessage | undefined): Address {
  const target = message?.target;
  switch (target?.$case) {
    case "ip":
      return { kind: "ip", value: target.value };
    case "hostname":
      return { kind: "hostname", value: target.value };
    case "unixPath":
      return { kind: "unix", value: target.value };
    default:
      return NO_ADDRESS;
  }
}

export function addressToWire({ kind, value }: Address): AddressMessage {
  return { target: { $case: kind === "unix" ? "unixPath" : kind, value } };
}

/** A missing or unknown protocol means HTTP/1.1. */
export const { read: protocolFromWire, write: protocolToWire } = enumShape(
  ProtocolCode,
  "PROTOCOL",
  "http1",
);

const DEFAULT_PORT_NAME = "http";

export function portsFromWire(messages: readonly PortMessage[]): Port[] {
  return messages.map(({ name, port, protocol }, index) => ({
    name: name === "" && index === 0 ? DEFAULT_PORT_NAME : name,
    port,
    protocol: protocolFromWire(protocol),
  }));
}

export function portsToWire(ports: readonly Port[]): PortMessage[] {
  return ports.map(({ name, port, protocol }) => ({
    name,
    port,
    protocol: protocolToWire(protocol),
  }));
}

export function localityFromWire(message: LocalityMessage | undefined): Locality {
  if (message === undefined) return NO_LOCALITY;
  const { region, zone, subZone } = message;
  return region === "" && zone === "" && subZone === "" ? NO_LOCALITY : { region, zone, subZone };
}

/** `undefined` for an empty locality, which most agents and instances have. */
export function localityToWire(locality: Locality): LocalityMessage | undefined {
  const { region, zone, subZone } = locality;
  return region === "" && zone === "" && subZone === "" ? undefined : { region, zone, subZone };
}

export function metadataFromWire(metadata: Map<string, string>): Metadata {
  return metadata.size === 0 ? NO_METADATA : metadata;
}

/** Copies the map, because the message may outlive changes of the original. */
export function metadataToWire(metadata: Metadata): Map<string, string> {
  return new Map(metadata);
}

const LARGEST = BigInt(Number.MAX_SAFE_INTEGER);

/** Converts a version, epoch or revision. @throws MeshError PROTOCOL_VIOLATION above 2^53 - 1, which no count reaches */
export function safeIntegerFromWire(value: bigint, field: string): number {
  if (value <= LARGEST) return Number(value);
  const problem = `${field} ${value} is above ${LARGEST}`;
  throw new MeshError("PROTOCOL_VIOLATION", `${problem}; are both sides Weir?`);
}

export function malformedReplicationError(what: string): MeshError {
  return new MeshError("PROTOCOL_VIOLATION", `${what}; did a Weir replica send it?`);
}
