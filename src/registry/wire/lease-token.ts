import type { RegistrationId } from "../../shared/core/names.ts";
import { isRegistrationId } from "../../shared/core/validate-names.ts";
import { invalidArgument } from "../../shared/core/violations.ts";

interface LeaseToken {
  readonly registrationId: RegistrationId;
  /** The hybrid logical time of the process's first Register call. Orders processes that claim the same id. */
  readonly firstRegisteredHlc: number;
}

/**
 * Version 1: one version byte, 8 bytes of time (unsigned, big-endian), then the registration id in ASCII.
 * Tokens are opaque to clients, so the format may change with the version byte.
 */
const VERSION = 1;
const HEAD_BYTES = 9;

/** @param firstRegisteredHlc a safe integer. */
export function encodeLeaseToken(registrationId: string, firstRegisteredHlc: number): Buffer {
  const bytes = Buffer.allocUnsafe(HEAD_BYTES + registrationId.length);
  bytes[0] = VERSION;
  bytes.writeBigUInt64BE(BigInt(firstRegisteredHlc), 1);
  bytes.write(registrationId, HEAD_BYTES, "latin1");
  return bytes;
}

/** @throws MeshError INVALID_ARGUMENT for a token that no Weir server issued. */
export function decodeLeaseToken(token: Uint8Array): LeaseToken {
  if (token.length > HEAD_BYTES && token[0] === VERSION) {
    const bytes = Buffer.from(token.buffer, token.byteOffset, token.byteLength);
    const firstRegisteredHlc = Number(bytes.readBigUInt64BE(1));
    const registrationId = bytes.toString("latin1", HEAD_BYTES);
    if (isRegistrationId(registrationId) && Number.isSafeInteger(firstRegisteredHlc)) {
      return { registrationId: registrationId as RegistrationId, firstRegisteredHlc };
    }
  }
  const description =
    "was not issued by a Weir server of this or an earlier release; send the one that Register returned, or none";
  throw invalidArgument([{ field: "lease_token", description }]);
}
