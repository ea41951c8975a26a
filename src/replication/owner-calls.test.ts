import { beforeEach, describe, expect, test } from "vitest";
import { quietLog } from "../../test/support/control-plane/control-plane.ts";
import { FakeClock } from "../../test/support/determinism/fake-clock.ts";
import { seededRandom } from "../../test/support/determinism/seeded-random.ts";
import { aLeaseKey } from "../../test/support/registry/builders.ts";
import type { FakeBus } from "../../test/support/replication/fake-bus.ts";
import { FakeBusNetwork } from "../../test/support/replication/fake-bus-network.ts";
import { aHeartbeat } from "../../test/support/replication/replication.ts";
import type { PendingAgentsAnswer } from "../discovery/core/drain-state/drain-question.ts";
import type { RegistrationId } from "../shared/core/names.ts";
import { ClusterSubjects } from "../shared/nats/core/subjects.ts";
import { TrackedReplica } from "./core/tracked-replica.ts";
import { type CallHandlers, OwnerCalls } from "./owner-calls.ts";
import { ReplicationWire } from "./wire/replication.ts";

const subjects = new ClusterSubjects("test");
const codec = new ReplicationWire("test");
const question = {
  ...aLeaseKey("a"),
  registrationId: "ra" as RegistrationId,
  operatorRevision: 1,
  lostAgentIds: [],
};
const noAgents: PendingAgentsAnswer = {
  pending: [],
  moreCount: 0,
  agentCount: 0,
  backAgentIds: [],
};

let clock: FakeClock;
let asking: OwnerCalls;
let other: FakeBus;
let answering: OwnerCalls;
let state: "alive" | "dead";

/** Returns default call handlers, with the test's overrides. */
function handlers(of: Partial<CallHandlers> = {}): CallHandlers {
  return {
    renew: (leases) => leases.map(() => "done"),
    pending: () => noAgents,
    ...of,
  };
}

async function during<T>(promise: Promise<T>): Promise<T> {
  for (let ms = 0; ms < 3_000; ms += 10) {
    clock.advance(10);
    for (let i = 0; i < 20; i++) await null;
  }
  return promise;
}

function aMember() {
  const member = new TrackedReplica(aHeartbeat("two"), clock.nowMs(), clock.wallMs());
  member.state = state;
  return member.view(clock.nowMs());
}

function callsOf(replicaId: string, bus: FakeBus): OwnerCalls {
  return new OwnerCalls({
    bus,
    codec,
    subjects,
    log: quietLog,
    origin: { replicaId, epoch: 1 },
    members: () => [aMember()],
    unmet: () => [],
    hasReachableRecords: () => true,
  });
}

beforeEach(() => {
  clock = new FakeClock();
  state = "alive";
  const maxPayloadBytes = 4_096;
  const network = new FakeBusNetwork({ clock, random: seededRandom(1), maxPayloadBytes });
  asking = callsOf("one", network.join("one"));
  other = network.join("two");
  answering = callsOf("two", other);
  clock.advance(300);
});

describe("an owner", () => {
  test("a forwarded renewal returns one outcome per lease, in order", async () => {
    const sizes: number[] = [];
    answering.serve(
      handlers({
        renew: (leases) => {
          sizes.push(leases.length);
          return leases.map(({ instanceId }) => (instanceId === "a" ? "done" : "not-found"));
        },
      }),
    );
    const leases = Array.from({ length: 40 }, (_, i) => aLeaseKey(i % 2 === 0 ? "a" : "b"));
    const outcomes = await during(asking.renew("two", leases));
    expect(outcomes).toEqual(leases.map((_, i) => (i % 2 === 0 ? "done" : "not-found")));
    expect(sizes).toEqual([40]);
  });

  test("a renewal for an unknown or dead owner returns immediately without a result", async () => {
    answering.serve(handlers());
    expect(await asking.renew("nobody", [aLeaseKey("a")])).toBeUndefined();
    state = "dead";
    expect(await asking.renew("two", [aLeaseKey("a")])).toBeUndefined();
  });

  test("an owner whose renewal handler throws is treated as unreachable", async () => {
    const renew = () => {
      throw new Error("a fault");
    };
    answering.serve(handlers({ renew }));
    expect(await during(asking.renew("two", [aLeaseKey("a")]))).toBeUndefined();
  });
});

describe("a replica that is asked for pending agents", () => {
  const asked = () => during(asking.pending("two", question));

  test("asking another replica which of its agents have not applied a change returns that replica's answer", async () => {
    const answer = { ...noAgents, agentCount: 3, backAgentIds: ["x"] };
    answering.serve(handlers({ pending: () => answer }));
    expect(await asked()).toMatchObject(answer);
  });

  test("a query for pending agents to a replica that serves no calls reports that as the reason", async () => {
    expect(await asked()).toContain("the replica answers no calls");
  });

  test("a query for pending agents reports an unreadable reply or a timeout as the reason", async () => {
    const subject = subjects.of("call", "two");
    const subscription = other.subscribe(subject, (message) => message.reply(Buffer.from("?")));
    expect(await asked()).toContain("cannot be read");
    subscription.close();
    other.subscribe(subject, () => undefined);
    expect(await asked()).toContain("in time");
  });

  test("an exception in the handler for pending agents is reported to the calling replica", async () => {
    answering.serve(
      handlers({
        pending: () => {
          throw new Error("a bug");
        },
      }),
    );
    expect(await asked()).toContain("its log has the cause");
    expect(other.state.listenerErrorCount).toBe(0);
  });

  test("an oversized list of pending agents is truncated, with a count of the rest", async () => {
    const pending = Array.from({ length: 300 }, (_, i) => ({
      agentId: `agent-${i}`,
      kind: "in-flight" as const,
      detail: "1 requests in flight",
    }));
    answering.serve(handlers({ pending: () => ({ ...noAgents, pending, agentCount: 300 }) }));
    const answer = await asked();
    expect(answer).toMatchObject({ agentCount: 300, moreCount: 280 });
  });
});

test("invalid messages on the call subject are ignored", async () => {
  let calls = 0;
  const pending = () => {
    calls++;
    return noAgents;
  };
  answering.serve(handlers({ pending }));
  const heartbeat = codec.encode(aHeartbeat("x"));
  for (const bytes of [heartbeat, Buffer.from("GET /"), new Uint8Array()]) {
    other.receive({ subject: subjects.of("call", "two"), payload: bytes, reply: undefined });
  }
  await during(Promise.resolve());
  expect(calls).toBe(0);
});
