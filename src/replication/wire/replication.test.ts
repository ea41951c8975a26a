import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { aLeaseKey } from "../../../test/support/registry/builders.ts";
import { aProcessState } from "../../../test/support/registry/registry.ts";
import { aHeartbeat } from "../../../test/support/replication/replication.ts";
import type { DrainBlockReason, PendingAgent } from "../../discovery/core/drain-state/blocker.ts";
import { Envelope } from "../../gen/weir/replication/v1/replication.ts";
import { FINAL_GENERATION, type ProcessState } from "../../registry/core/instance-state.ts";
import { BUCKET_COUNT } from "../../registry/core/table-digest.ts";
import type { InstanceId, RegistrationId, ServiceKey } from "../../shared/core/names.ts";
import { MAX_VECTOR_ENTRIES } from "../../shared/core/version-vector.ts";
import type { ReplicaCallAnswer, ReplicaCallRequest } from "../core/calls.ts";
import { entryBytesAtMost, MESSAGE_OVERHEAD_BYTES } from "../core/entry-size.ts";
import type { ChangeBatch, PullChunk, ReplicationMessage, StateEntry } from "../core/messages.ts";
import { decodeReplication, ReplicationWire } from "./replication.ts";
import { entryToWire } from "./state-entry.ts";

const ORIGIN = { replicaId: "a", epoch: 1_700_000_000_000 };
const wire = new ReplicationWire("prod");

const KINDS: readonly DrainBlockReason[] = [
  "not-acknowledged",
  "in-flight",
  "disconnected",
  "not-settled",
  "last-endpoint",
  "replica-unreachable",
];

function anEntry(...state: ProcessState[]): StateEntry {
  return { service: aLeaseKey("a").service, id: "a" as InstanceId, state };
}

/** Fixtures: a drained process whose lease expired, and a process that ended permanently. */
const drainedEnd: ProcessState = {
  ...aProcessState(),
  attachment: undefined,
  decision: { revision: 9, isDraining: true },
  end: { generation: 4, adoption: 3, reason: "expired", hlc: 2 ** 52 },
};
const finalEnd: ProcessState = {
  ...aProcessState({ registrationId: "r-old" as RegistrationId }, { firstHlc: 0 }),
  attachment: undefined,
  end: { generation: FINAL_GENERATION, adoption: 0, reason: "superseded", hlc: 7 },
};

/** A process with every field set, with large numbers and unusual texts. */
const rich = aProcessState(
  {
    id: "a",
    generation: 7,
    priority: 3,
    address: { kind: "hostname", value: "orders.example" },
    ports: [{ name: "grpc", port: 65_535, protocol: "grpc" }],
    locality: { region: "eu", zone: "a", subZone: "r1" },
    metadata: new Map([["größe", "ß€😀"]]),
    health: "unhealthy",
    leaseMs: 3_500,
  },
  {
    defaults: { protocol: "grpc", policy: "peak_ewma" },
    firstHlc: 2 ** 52 + 1,
    decision: { revision: 5, isDraining: true },
    end: { generation: 3, adoption: 0, reason: "expired", hlc: 8 },
    isSuspect: true,
    adoption: 2,
    revision: 11,
  },
);

function aBatch(entries: readonly StateEntry[]): ChangeBatch {
  return { type: "changes", origin: ORIGIN, prevSeq: 4, seq: 4 + entries.length, entries };
}

function aChunk(): PullChunk {
  const known = [{ replicaId: "c", epoch: 5, sequence: 23 }];
  const place = { origin: ORIGIN, session: 1, chunk: 0, chunkCount: 1 };
  return { type: "pull-chunk", status: "ok", ...place, entries: [anEntry(rich)], known };
}

const SUMS = Int32Array.from({ length: 2 * BUCKET_COUNT }, (_, i) => (i - 9) * 1_000_003);

const request = {
  type: "pull-request",
  origin: ORIGIN,
  requester: "b",
  session: 9,
  chunk: 0,
} as const;
const messages: [string, ReplicationMessage][] = [
  ["a batch", aBatch([anEntry(rich, finalEnd), anEntry(drainedEnd), anEntry()])],
  [
    "a heartbeat",
    aHeartbeat(ORIGIN.replicaId, ORIGIN.epoch, {
      received: [{ replicaId: "b", epoch: 3, seq: 17, heardEpoch: 4, silentMs: 250 }],
      flags: { isLeaving: true, isIsolated: true, isSettled: true, isLowOnMemory: true },
    }),
  ],
  ["a pull of changes", { ...request, want: { kind: "changes", afterSeq: 0 } }],
  ["a pull of differences", { ...request, want: { kind: "differences", sums: SUMS } }],
  [
    "a narrowed pull of differences",
    {
      ...request,
      want: {
        kind: "differences",
        sums: SUMS,
        narrowing: { endedAfterHlc: 2 ** 52 + 1, positions: aChunk().known },
      },
    },
  ],
  [
    "a pull of missing states",
    { ...request, want: { kind: "missing", buckets: [0, 1_023], held: [0, 7, 2 ** 53 - 1] } },
  ],
  ["a chunk", aChunk()],
  ["a chunk that names buckets", { ...aChunk(), differing: [0, 1_023] }],
  ...(["too-old", "other-epoch", "unknown-session"] as const).map(
    (status): [string, ReplicationMessage] => [status, { ...aChunk(), status }],
  ),
  ["a goodbye", { type: "control", origin: ORIGIN, kind: "leave" }],
  ...calls(),
];

function calls(): [string, ReplicationMessage][] {
  const lease = aLeaseKey("a", "r-a");
  const question = { ...lease, registrationId: "r-a" as RegistrationId, operatorRevision: 3 };
  const asks: ReplicaCallRequest[] = [
    { kind: "renew", leases: [lease, aLeaseKey("b")] },
    { kind: "pending", question: { ...question, lostAgentIds: ["x", "y"] } },
  ];
  const pending: PendingAgent[] = KINDS.map((kind) => ({ agentId: "x", kind, detail: "why" }));
  const answers: ReplicaCallAnswer[] = [
    { kind: "renew", outcomes: ["done", "not-found", "superseded", "not-owner"] },
    { kind: "pending", pending, moreCount: 7, agentCount: 9, backAgentIds: ["y"] },
    { kind: "failure", message: "the disk is full" },
  ];
  return [
    ...asks.map((ask): [string, ReplicationMessage] => [
      `a call: ${ask.kind}`,
      { type: "call", origin: ORIGIN, ask },
    ]),
    ...answers.map((answer): [string, ReplicationMessage] => [
      `an answer: ${answer.kind}`,
      { type: "call-reply", origin: ORIGIN, answer },
    ]),
  ];
}

describe("a message between replicas", () => {
  test.each(messages)("%s is unchanged by encoding and decoding", (_, message) => {
    expect(wire.decode(wire.encode(message))).toEqual(message);
  });
});

describe("invalid replication messages", () => {
  const good = Envelope.decode(wire.encode(aBatch([anEntry(rich)])));
  const spoiled = (part: Partial<Envelope>) => Envelope.encode({ ...good, ...part }).finish();
  const entry = entryToWire(anEntry(rich));
  const changes = (part: Partial<typeof entry>, seq = 5n, epoch = 1n) => {
    const origin = { replicaId: "a", epoch };
    const value = { origin, prevSeq: 4n, seq, entries: [{ ...entry, ...part }] };
    return spoiled({ message: { $case: "changes", value } });
  };
  const [process] = entry.processes;
  const attached = (part: object) => {
    const attachment = process?.attachment && { ...process.attachment, ...part };
    return changes({ processes: process ? [{ ...process, attachment }] : [] });
  };

  test.each<[string, string, Uint8Array]>([
    ["other-cluster", "another cluster", spoiled({ cluster: "test" })],
    ["other-version", "an older version", spoiled({ protocolVersion: 1 })],
    ["unknown-kind", "an unknown kind", spoiled({ message: undefined })],
    ["other-cluster", "nothing", new Uint8Array()],
    ["garbage", "no protobuf", Buffer.from("GET / HTTP/1.1\r\n\r\n")],
    ["garbage", "a miscounted batch", changes({}, 9n)],
    ["garbage", "an epoch out of range", changes({}, 5n, 2n ** 60n)],
    ["garbage", "an attachment of nothing", attached({ instance: undefined })],
    ["garbage", "an attachment without an owner", attached({ owner: undefined })],
    ["garbage", "another instance than it names", changes({ instanceId: "b" })],
    ["garbage", "a number out of range", attached({ revision: 2n ** 63n })],
  ])("decoding reports a problem of kind %s for %s", (kind, _, bytes) => {
    expect(decodeReplication("prod", bytes)).toMatchObject({ isGood: false, problem: { kind } });
  });

  test.each(["", "a b", "*", ">", "__proto__/", "x".repeat(200)])(
    "a replicated entry with the service name %j is rejected",
    (id) => {
      const told: string[] = [];
      const telling = new ReplicationWire("prod", ({ kind }) => told.push(kind));
      const batch = aBatch([{ ...anEntry(finalEnd), service: `default/${id}` as ServiceKey }]);
      expect(telling.decode(telling.encode(batch))).toBeUndefined();
      expect(told).toEqual(["garbage"]);
    },
  );

  test("a call with an invalid service name, or a drain without a registration id, is rejected", () => {
    const nowhere = { service: "default/Ö" as ServiceKey, instanceId: "a" as InstanceId };
    const registrationId = "" as RegistrationId;
    const question = { ...aLeaseKey("a"), registrationId, operatorRevision: 1, lostAgentIds: [] };
    const bad: ReplicaCallRequest[] = [
      { kind: "renew", leases: [{ ...nowhere, registrationId }] },
      { kind: "pending", question },
    ];
    for (const ask of bad) {
      const message = { type: "call", origin: ORIGIN, ask } as const;
      expect(wire.decode(wire.encode(message))).toBeUndefined();
    }
  });

  test("a pull request with the wrong number of checksums or an empty replica id is rejected", () => {
    const bad: ReplicationMessage[] = [
      { ...request, want: { kind: "differences", sums: new Int32Array(3) } },
      { ...request, origin: { replicaId: "", epoch: 1 }, want: { kind: "changes", afterSeq: 0 } },
    ];
    for (const message of bad) expect(wire.decode(wire.encode(message))).toBeUndefined();
  });
});

test("decodeReplication never throws on random bytes or corrupt messages", async () => {
  const samples = messages.map(([, message]) => wire.encode(message));
  await fc.assert(
    fc.property(
      fc.uint8Array({ maxLength: 300 }),
      fc.nat(),
      fc.nat(),
      fc.nat(),
      (noise, a, b, c) => {
        decodeReplication("prod", noise);
        const damaged = Uint8Array.from(samples[a % samples.length] ?? noise);
        damaged[b % damaged.length] = c % 256;
        decodeReplication("prod", damaged);
        const decoded = decodeReplication("prod", damaged.subarray(0, c % damaged.length));
        expect(decoded.isGood || decoded.problem.message.length > 0).toBe(true);
      },
    ),
    { numRuns: 2_000 },
  );
});

test("an encoded message never exceeds its estimated size", async () => {
  const text = fc.string({ unit: "grapheme", maxLength: 40 });
  const entry = fc
    .record({
      key: text,
      value: text,
      ports: fc.nat(16),
      hlc: fc.maxSafeNat(),
      isOver: fc.boolean(),
    })
    .map(({ key, value, ports, hlc, isOver }) => {
      const end = { generation: hlc, adoption: hlc, reason: "expired", hlc } as const;
      const decision = { revision: hlc, isDraining: true };
      if (isOver) return anEntry({ ...drainedEnd, firstHlc: hlc, decision, end });
      const instance = {
        generation: hlc,
        leaseMs: 299_999.999_9,
        locality: { region: value, zone: value, subZone: value },
        metadata: new Map([[key, value]]),
        ports: Array.from({ length: ports }, () => ({
          name: value,
          port: 65_535,
          protocol: "grpc" as const,
        })),
      };
      const more = { firstHlc: hlc, decision, adoption: hlc, revision: hlc, end };
      return anEntry(aProcessState(instance, more), finalEnd);
    });
  await fc.assert(
    fc.property(fc.array(entry, { maxLength: 20 }), (entries) => {
      const bound = entries.reduce((sum, each) => sum + entryBytesAtMost(each), 0);
      expect(wire.encode(aBatch(entries)).length).toBeLessThanOrEqual(bound + 512);
    }),
  );
});

test("a pull chunk without entries fits in MESSAGE_OVERHEAD_BYTES", () => {
  const position = { replicaId: "r".repeat(128), epoch: 2 ** 52, sequence: 2 ** 52 };
  const known = Array.from({ length: MAX_VECTOR_ENTRIES }, () => position);
  const chunk = { ...aChunk(), entries: [], known };
  expect(wire.encode(chunk).length).toBeLessThanOrEqual(MESSAGE_OVERHEAD_BYTES);
});

test("the sender of a heartbeat with an old protocol version is identified only if it is in the same cluster", () => {
  // A version 1 heartbeat, as the earliest builds of release 0.1.0 encoded it.
  const bytes = Buffer.from(
    "CgRwcm9kEAEiRwoHCgNvbGQQBRADGgsIAREHAAAAAAAAACCA0JX/vDEqDgoFCgFiEAQQARisAiAEMg0xMC4wLjAuMTo3NDAwOgUwLjEuMFAB",
    "base64",
  );
  expect(wire.decode(bytes)).toBeUndefined();
  expect(wire.strayOf(bytes)).toEqual({ replicaId: "old", protocolVersion: 1 });
  expect(new ReplicationWire("test").strayOf(bytes)).toBeUndefined();
  expect(wire.strayOf(wire.encode(aHeartbeat("new")))).toBeUndefined();
  expect(wire.strayOf(bytes.subarray(0, 20))).toBeUndefined();
});
