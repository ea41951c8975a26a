import { expect, test } from "vitest";
import { aRecord, FIRST_REGISTERED_HLC } from "../../../test/support/instance-record.ts";
import { aLeaseToken } from "../../../test/support/lease-token.ts";
import type { InstanceRecord } from "../../core/registry/record.ts";
import { AttachResponse, RegisterResponse } from "../../gen/weir/v1/registry.ts";
import { msToDuration } from "./duration.ts";
import { encodeRegistered, encodeRequestId, encodeResults } from "./registered-writer.ts";

function answerTo({ instance }: InstanceRecord): RegisterResponse {
  const { registrationId, generation, leaseMs } = instance;
  return {
    registrationId,
    generation: BigInt(generation),
    leaseToken: aLeaseToken(registrationId, FIRST_REGISTERED_HLC),
    lease: msToDuration(leaseMs),
    renewInterval: msToDuration(Math.max(1_000, Math.floor(leaseMs / 3))),
  };
}

test.each([
  ["short", 1, 15_000],
  ["a".repeat(64), 2 ** 40, 3_000.5],
  ["generation-0", 0, 300_000],
])("an answer reads back: %s", (registrationId, generation, leaseMs) => {
  const record = aRecord(registrationId, generation, leaseMs);
  expect(RegisterResponse.decode(encodeRegistered(record))).toEqual(answerTo(record));
});

test.each([0n, 7n, 2n ** 64n - 1n])("the answers to batch %s read back in its order", (id) => {
  const records = [aRecord("first", 1), aRecord("b".repeat(64), 128), aRecord("third", 3, 4_000)];
  const refused = { code: 10, reason: "SUPERSEDED", message: "another process" };
  const [first, second, third] = records as [InstanceRecord, InstanceRecord, InstanceRecord];
  const bytes = encodeResults(encodeRequestId(id), [first, refused, second, third]);
  const accepted = (record: InstanceRecord) => ({
    accepted: answerTo(record),
    code: 0,
    reason: "",
    message: "",
  });
  expect(AttachResponse.decode(bytes).message).toEqual({
    $case: "registered",
    value: {
      unannounced: false,
      requestId: id,
      results: [
        accepted(first),
        { accepted: undefined, ...refused },
        accepted(second),
        accepted(third),
      ],
    },
  });
});

test("an empty list of results is valid", () => {
  const message = AttachResponse.decode(encodeResults(encodeRequestId(3n), [])).message;
  expect(message).toEqual({
    $case: "registered",
    value: { requestId: 3n, results: [], unannounced: false },
  });
});
