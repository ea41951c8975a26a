import { BinaryReader } from "@bufbuild/protobuf/wire";
import { type RegisterResponse, Registration } from "../../gen/weir/v1/registry.ts";
import { errorMessage } from "../../shared/core/mesh-error.ts";
import type { RegistrationWarning } from "../../shared/core/registration-warning.ts";
import { invalidArgument } from "../../shared/core/violations.ts";
import { msToDuration } from "../../shared/wire/duration.ts";
import { defaultsFromWire, instanceFromWire } from "../../shared/wire/instance.ts";
import type { RegisterInput } from "../core/admission.ts";
import { renewIntervalMs } from "../core/lease.ts";
import type { InstanceRecord } from "../core/record.ts";
import { decodeLeaseToken, encodeLeaseToken } from "./lease-token.ts";

/** A `weir.v1.RegisterBatch` whose registrations are not yet decoded. */
export interface RegistrationBatch {
  readonly requestId: bigint;
  readonly registrations: readonly Uint8Array[];
}

const REQUEST_ID = 0x08;
const REGISTRATION = 0x12;

/**
 * Splits a batch without decoding its registrations, so that a corrupt registration does not affect the others and an
 * oversized batch can be rejected cheaply.
 * @throws Error for a malformed batch
 */
export function splitBatch(bytes: Uint8Array): RegistrationBatch {
  const reader = new BinaryReader(bytes);
  const registrations: Uint8Array[] = [];
  let requestId = 0n;
  while (reader.pos < reader.len) {
    const tag = reader.uint32();
    if (tag === REGISTRATION) registrations.push(reader.bytes());
    else if (tag === REQUEST_ID) requestId = BigInt(reader.uint64());
    else reader.skip(tag & 7);
  }
  return { requestId, registrations };
}

/** @throws MeshError INVALID_ARGUMENT that names `path` or fields below it */
export function readRegistration(bytes: Uint8Array, path: string): RegisterInput {
  let message: Registration;
  try {
    message = Registration.decode(bytes);
  } catch (error) {
    const description = `is damaged (${errorMessage(error)}); encode it as weir.v1.Registration`;
    throw invalidArgument([{ field: path, description }]);
  }
  return registrationFromWire(message, `${path}.`);
}

/** Decodes a Registration or RegisterRequest. @throws MeshError INVALID_ARGUMENT with field paths under `prefix` */
export function registrationFromWire(message: Registration, prefix: string): RegisterInput {
  const instance = instanceFromWire(message.instance, `${prefix}instance`);
  const defaults = defaultsFromWire(message.serviceDefaults, `${prefix}service_defaults`);
  if (message.leaseToken.length === 0) {
    const { unansweredMs = 0, processAgeMs = -1 } = message;
    return {
      instance,
      defaults,
      ...(unansweredMs > 0 && { unansweredMs }),
      ...(processAgeMs >= 0 && { processAgeMs }),
    };
  }
  const token = decodeLeaseToken(message.leaseToken);
  // Ignore a token that was issued to another process.
  if (token.registrationId !== instance.registrationId) return { instance, defaults };
  return { instance, defaults, firstRegisteredHlc: token.firstRegisteredHlc };
}

export function toRegisterResponse(
  { instance, firstRegisteredHlc }: InstanceRecord,
  warnings: RegistrationWarning[] = [],
  partitioned = false,
): RegisterResponse {
  const { registrationId, generation, leaseMs } = instance;
  return {
    registrationId,
    generation: BigInt(generation),
    leaseToken: encodeLeaseToken(registrationId, firstRegisteredHlc),
    lease: msToDuration(leaseMs),
    renewInterval: msToDuration(renewIntervalMs(leaseMs)),
    warnings,
    partitioned,
  };
}
