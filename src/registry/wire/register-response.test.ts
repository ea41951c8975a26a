import { expect, test } from "vitest";
import {
  anInstanceRecord,
  FIRST_REGISTERED_HLC,
} from "../../../test/support/registry/instance-record.ts";
import { aLeaseToken } from "../../../test/support/registry/lease-token.ts";
import { RegisterResponse } from "../../gen/weir/v1/registry.ts";
import { msToDuration } from "../../shared/wire/duration.ts";
import type { InstanceRecord } from "../core/record.ts";
import { toRegisterResponse } from "./registration.ts";

function answerTo({ instance }: InstanceRecord): RegisterResponse {
  const { registrationId, generation, leaseMs } = instance;
  return {
    registrationId,
    generation: BigInt(generation),
    leaseToken: aLeaseToken(registrationId, FIRST_REGISTERED_HLC),
    lease: msToDuration(leaseMs),
    renewInterval: msToDuration(Math.max(1_000, Math.floor(leaseMs / 3))),
    warnings: [],
    partitioned: false,
  };
}

test.each([
  ["short", 1, 15_000],
  ["a".repeat(64), 2 ** 40, 3_000.5],
  ["generation-0", 0, 300_000],
])(
  "the RegisterResponse for the registration id %s round-trips through protobuf",
  (registrationId, generation, leaseMs) => {
    const record = anInstanceRecord(registrationId, generation, leaseMs);
    const bytes = Buffer.from(RegisterResponse.encode(toRegisterResponse(record)).finish());
    expect(RegisterResponse.decode(bytes)).toEqual(answerTo(record));
  },
);
