import { expect, test } from "vitest";
import { quietLog } from "../../../../../test/support/control-plane/control-plane.ts";
import { policyChange } from "../../../../../test/support/control-plane/policy-changes.ts";
import { FakeClock } from "../../../../../test/support/determinism/fake-clock.ts";
import { serviceKey } from "../../../../shared/core/names.ts";
import { assignRevision, type Revision } from "../core/revision.ts";
import { StreamUsage } from "../core/stream-usage.ts";
import type { BucketEntry, NatsBucket } from "./nats-bucket.ts";
import { NatsFollower } from "./nats-follower.ts";

const stored = (name: string, revision: number): Revision =>
  assignRevision(
    { ...policyChange(serviceKey("default", name), "random"), changedAtMs: 0 },
    revision,
    1,
  );

test("a revision that is replaced while the replica reads the stream raises no data loss alarm", async () => {
  const [orders, carts, newer] = [stored("orders", 1), stored("carts", 2), stored("orders", 3)];
  let held = [orders, carts];
  const bucket = {
    usage: new StreamUsage(1),
    state: async () => ({ identity: 1, lastRevision: held.at(-1)?.revision, messageCount: 2 }),
    async follow(listener: (entry: BucketEntry) => void) {
      const isFirst = held.includes(orders);
      held = [carts, newer];
      for (const content of isFirst ? [carts] : held)
        listener({ content, revision: content.revision, isLast: content === newer });
      return () => undefined;
    },
  };
  const lastGood = { load: () => ({ identity: 1, revisions: held }), save: async () => undefined };
  const copy = new NatsFollower({ bucket: "b", lastGood, clock: new FakeClock(), log: quietLog });
  await copy.check(bucket as unknown as NatsBucket);
  expect([copy.alarm, copy.history.lastRevision]).toEqual(["", 3]);
});

test("a replica without saved resources notifies its listeners of a deletion that it finds in NATS", async () => {
  const content = { ...stored("orders", 2), spec: undefined };
  const bucket = {
    usage: new StreamUsage(1),
    state: async () => ({ identity: 1, lastRevision: 2, messageCount: 1 }),
    async follow(listener: (entry: BucketEntry) => void) {
      listener({ content, revision: 2, isLast: true });
      return () => undefined;
    },
  };
  const lastGood = { load: () => undefined, save: async () => undefined };
  const copy = new NatsFollower({ bucket: "b", lastGood, clock: new FakeClock(), log: quietLog });
  const keys: string[] = [];
  copy.listeners.add((key) => keys.push(key));
  await copy.check(bucket as unknown as NatsBucket);
  expect(keys).toEqual([content.key]);
});

test.each([
  { partialReads: 1, first: /^$/ },
  { partialReads: 3, first: /lacks revision 2/ },
])(
  "a replica raises no lasting alarm when a lagging NATS server omits messages in $partialReads reads",
  async ({ partialReads, first }) => {
    const held = [stored("orders", 1), stored("carts", 2)];
    let reads = 0;
    const bucket = {
      usage: new StreamUsage(1),
      state: async () => ({ identity: 1, lastRevision: 2, messageCount: 2 }),
      async follow(listener: (entry: BucketEntry) => void) {
        const seen = reads++ < partialReads ? held.slice(0, 1) : held;
        bucket.usage = new StreamUsage(1);
        for (const content of seen) {
          bucket.usage.add(content.key, { revision: content.revision, bytes: 1 }, false);
          listener({ content, revision: content.revision, isLast: content === seen.at(-1) });
        }
        return () => undefined;
      },
    };
    const saved = { identity: 1, revisions: held };
    const lastGood = { load: () => saved, save: async () => undefined };
    const copy = new NatsFollower({ bucket: "b", lastGood, clock: new FakeClock(), log: quietLog });
    await copy.check(bucket as unknown as NatsBucket);
    expect(copy.alarm).toMatch(first);
    await copy.check(bucket as unknown as NatsBucket);
    expect(copy.alarm).toBe("");
  },
);
