import * as fc from "fast-check";
import { expect, test } from "vitest";
import { WatchResponse } from "../../gen/weir/v1/discovery.ts";
import type { Endpoint, EndpointRemoval } from "../../shared/core/endpoint.ts";
import type { Address, Port, Protocol } from "../../shared/core/instance.ts";
import type { InstanceId, RegistrationId } from "../../shared/core/names.ts";
import {
  encodeEndpoint,
  endpointFromWire,
  endpointToWire,
  removalToWire,
} from "../../shared/wire/endpoint.ts";
import type { EndpointsUpdate, ServiceUpdate, WatchUpdate } from "../core/update.ts";
import {
  ackFromWire,
  ackToWire,
  encodeUpdate,
  nonceFromWire,
  resumeTokenFromWire,
  resumeTokenToWire,
  updateFromWire,
} from "./update.ts";

const text = fc.string({ unit: "grapheme", minLength: 1, maxLength: 20 });
const count = fc.nat({ max: Number.MAX_SAFE_INTEGER });
const hash = fc.bigInt({ min: 0n, max: 2n ** 64n - 1n });
const protocol = fc.constantFrom<Protocol>("http1", "http2", "grpc", "tcp");
const address: fc.Arbitrary<Address> = fc.record({
  kind: fc.constantFrom("ip", "hostname", "unix"),
  value: text,
});
const port: fc.Arbitrary<Port> = fc.record({ name: text, port: fc.nat(65_535), protocol });
const endpoint: fc.Arbitrary<Endpoint> = fc.record({
  id: text as fc.Arbitrary<InstanceId>,
  registrationId: text as fc.Arbitrary<RegistrationId>,
  address,
  ports: fc.array(port, { maxLength: 3 }),
  weight: fc.nat(10_000),
  priority: fc.nat(127),
  locality: fc.record({ region: fc.string(), zone: fc.string(), subZone: fc.string() }),
  state: fc.constantFrom("healthy", "unhealthy", "suspect", "draining"),
  metadata: fc.array(fc.tuple(text, fc.string()), { maxLength: 4 }).map((pairs) => new Map(pairs)),
  hash,
  operatorRevision: count,
  firstRegistered: count,
});
const removal: fc.Arbitrary<EndpointRemoval> = fc.record({
  id: text as fc.Arbitrary<InstanceId>,
  registrationId: text as fc.Arbitrary<RegistrationId>,
  reason: fc.constantFrom("deregistered", "expired", "superseded", "evicted"),
});
const digest = fc.record({ count: fc.nat(0xffff_ffff), sum: hash });
const positions = fc.array(fc.record({ replicaId: text, epoch: count, sequence: count }), {
  minLength: 1,
  maxLength: 8,
});
const withoutPositions: fc.Arbitrary<EndpointsUpdate> = fc.record({
  type: fc.constant("endpoints"),
  kind: fc.constantFrom("pending", "resumed", "delta", "snapshot", "absent"),
  namespace: text,
  service: text,
  fromVersion: count,
  version: count,
  chunk: fc.nat(1000),
  isLastChunk: fc.boolean(),
  settled: fc.boolean(),
  exists: fc.boolean(),
  upserts: fc.array(endpoint, { maxLength: 8 }),
  removals: fc.array(removal, { maxLength: 4 }),
  digest,
});
const endpointsUpdate = fc.oneof(
  withoutPositions,
  fc.tuple(withoutPositions, positions).map(([update, said]) => ({ ...update, positions: said })),
);
const serviceUpdate: fc.Arbitrary<ServiceUpdate> = fc.record({
  type: fc.constant("service"),
  namespace: text,
  service: text,
  version: count,
  settled: fc.boolean(),
  defaults: fc.option(fc.record({ protocol, policy: fc.string() }), { nil: undefined }),
});
const update: fc.Arbitrary<WatchUpdate> = fc.oneof(endpointsUpdate, serviceUpdate);

function decode(bytes: Uint8Array) {
  const { message } = WatchResponse.decode(bytes);
  if (message?.$case !== "update") throw new Error("expected an update");
  return message.value;
}

test("an encoded update decodes to itself", async () => {
  await fc.assert(
    fc.property(update, (sent) => {
      expect(updateFromWire(decode(encodeUpdate(sent)))).toEqual(sent);
    }),
  );
});

test("encodeUpdate produces the same bytes as the generated encoder", async () => {
  await fc.assert(
    fc.property(update, (sent) => {
      const bytes = encodeUpdate(sent);
      const head = { ...decode(bytes), upserts: [], removals: [] };
      const lists =
        sent.type === "endpoints"
          ? {
              upserts: sent.upserts.map(endpointToWire),
              removals: sent.removals.map(removalToWire),
            }
          : {};
      const value = { ...head, ...lists };
      const generated = WatchResponse.encode({ message: { $case: "update", value } }).finish();
      expect(bytes.equals(generated)).toBe(true);
    }),
  );
});

test("an endpoint is encoded once, however many updates carry it", async () => {
  const [one] = await fc.sample(endpoint, { numRuns: 1 });
  if (one === undefined) throw new Error("expected a sample");
  expect(encodeEndpoint(one)).toBe(encodeEndpoint(one));
  expect(encodeEndpoint({ ...one })).not.toBe(encodeEndpoint(one));
  expect(encodeEndpoint({ ...one })).toEqual(encodeEndpoint(one));
});

test("decoding rejects an update of an unknown type, but treats an unknown endpoint state as unhealthy", async () => {
  const [sent] = await fc.sample(endpointsUpdate, { numRuns: 1 });
  if (sent === undefined) throw new Error("expected a sample");
  const message = decode(encodeUpdate(sent));
  const future = -1 as const;
  expect(() => updateFromWire({ ...message, kind: future })).toThrow(
    /kind -1; is the peer a newer Weir/,
  );
  expect(() => updateFromWire({ ...message, type: future })).toThrow(
    /type -1; is the peer a newer Weir/,
  );
  expect(() => updateFromWire({ ...message, version: 2n ** 60n })).toThrow(/version/);
  const [one] = await fc.sample(endpoint, { numRuns: 1 });
  if (one === undefined) throw new Error("expected a sample");
  expect(endpointFromWire({ ...endpointToWire(one), state: future }).state).toBe("unhealthy");
});

test("acknowledgements, in-flight reports and resume tokens round-trip through their wire format", () => {
  const ack = {
    nonce: { type: "endpoints", namespace: "n", service: "s", version: 7, chunk: 2 },
    rejected: [{ id: "a", reason: "no address" }],
    digestMismatch: true,
    held: false,
  } as const;
  expect(ackFromWire(ackToWire(ack))).toEqual(ack);
  expect(() => nonceFromWire(undefined)).toThrow(/without nonce/);
  const resume = {
    epoch: 1_700_000_000_000,
    version: 9,
    digest: { count: 2, sum: 2n ** 64n - 1n },
  };
  expect(resumeTokenFromWire(resumeTokenToWire(resume))).toEqual(resume);
  expect(resumeTokenFromWire(undefined)).toBeUndefined();
});
