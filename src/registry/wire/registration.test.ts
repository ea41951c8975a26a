import { expect, test } from "vitest";
import { aLeaseToken } from "../../../test/support/registry/lease-token.ts";
import { RegisterBatch, Registration } from "../../gen/weir/v1/registry.ts";
import { Instance } from "../../gen/weir/v1/types.ts";
import { readRegistration, splitBatch } from "./registration.ts";

function aRegistration(
  change: Partial<Instance> = {},
  leaseToken: Buffer = Buffer.alloc(0),
): Registration {
  const instance: Instance = {
    ...Instance.decode(new Uint8Array()),
    service: "orders",
    id: "orders-1",
    address: { target: { $case: "ip", value: "10.0.0.7" } },
    ports: [{ name: "http", port: 80, protocol: 1 }],
    locality: { region: "eu", zone: "a", subZone: "" },
    metadata: new Map([["version", "2.14.0"]]),
    registrationId: "4a1c-4f6e",
    ...change,
  };
  return { instance, serviceDefaults: undefined, leaseToken };
}

function read(registration: Registration) {
  return readRegistration(Registration.encode(registration).finish(), "registrations[0]");
}

test("a corrupt registration is rejected with its batch index, and the others are still read", () => {
  const registrations = ["a", "b", "c"].map((id) => aRegistration({ id }));
  const bytes = RegisterBatch.encode({ requestId: 300n, registrations }).finish();
  const size = Registration.encode(aRegistration({ id: "b" })).finish().length;
  const second = bytes.length - 2 * size - 2;
  // Corrupt the instance's length, so that it extends into the third registration.
  bytes[second + 1] = 127;
  const batch = splitBatch(bytes);
  expect(batch.requestId).toBe(300n);
  const results = batch.registrations.map((one, i) => {
    try {
      return readRegistration(one, `registrations[${i}]`).instance.id;
    } catch (error) {
      return String(error);
    }
  });
  expect(results).toEqual(["a", expect.stringMatching(/registrations\[1\]: is damaged/), "c"]);
});

test("unknown fields in a registration batch are skipped", () => {
  const newer = Buffer.from([0x7a, 0x01, 0x00]);
  const registration = Buffer.concat([Registration.encode(aRegistration()).finish(), newer]);
  const head = Buffer.from([0x12, registration.length]);
  const batch = splitBatch(Buffer.concat([newer, head, registration, newer]));
  expect(batch.registrations).toHaveLength(1);
  expect(readRegistration(batch.registrations[0] ?? newer, "").instance.id).toBe("orders-1");
});

test("the error for an invalid registration includes the field's path", () => {
  expect(() => read(aRegistration({ service: "Orders" }))).toThrow(
    /^registrations\[0\]\.instance\.service: /,
  );
});

test("decoded instances share equal ports, localities and metadata in memory", () => {
  const one = read(aRegistration()).instance;
  const other = read(aRegistration({ id: "orders-2" })).instance;
  expect(one.ports).toBe(other.ports);
  expect(one.locality).toBe(other.locality);
  expect(one.metadata).toBe(other.metadata);
  const changed = read(aRegistration({ metadata: new Map([["version", "2.15.0"]]) })).instance;
  expect(changed.metadata).toEqual(new Map([["version", "2.15.0"]]));
});

test("a registration ignores the timestamp in a lease token that belongs to another process", () => {
  expect(read(aRegistration({}, aLeaseToken("4a1c-4f6e", 77))).firstRegisteredHlc).toBe(77);
  expect(read(aRegistration({}, aLeaseToken("other-process", 77)))).not.toHaveProperty(
    "firstRegisteredHlc",
  );
});
