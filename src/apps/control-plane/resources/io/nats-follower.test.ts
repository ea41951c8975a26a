import { setImmediate as nextTurn } from "node:timers/promises";
import { expect, test } from "vitest";
import { quietLog } from "../../../../../test/support/control-plane/control-plane.ts";
import { FakeClock } from "../../../../../test/support/determinism/fake-clock.ts";
import { assignRevision, type NewRevision } from "../core/revision.ts";
import type { NatsBucket } from "./nats-bucket.ts";
import { NatsFollower } from "./nats-follower.ts";

const [FORMER, REPAIRED] = [1, 2];

const route = (name: string, spec: string) =>
  ({
    key: `Route/default/${name}`,
    spec,
    changeId: spec,
    changedAtMs: 0,
    changedBy: "",
  }) as NewRevision;

test("a write stays in effect if it is confirmed while the replica reads a repaired stream", async () => {
  const revisions = [
    assignRevision(route("orders", "old"), 1, FORMER),
    assignRevision(route("lost", "old"), 5, FORMER),
  ];
  const follower = new NatsFollower({
    bucket: "policies",
    lastGood: { load: () => ({ identity: FORMER, revisions }), save: async () => undefined },
    clock: new FakeClock(),
    log: quietLog,
  });
  const bucket = {
    usage: { count: 1 },
    state: async () => ({ identity: REPAIRED, isRepaired: true, lastRevision: 1, messageCount: 1 }),
    async follow(take: (entry: object) => void) {
      follower.learn(assignRevision(route("orders", "new"), 2, REPAIRED));
      take({
        revision: 1,
        content: assignRevision(route("orders", "old"), 1, REPAIRED),
        isLast: true,
      });
      return () => undefined;
    },
  };
  await follower.check(bucket as unknown as NatsBucket);
  expect(follower.history.latest()).toMatchObject([{ key: "Route/default/orders", spec: "new" }]);
  follower.stop();
  await follower.close();
});

test("the last good copy gets each new revision once, and everything after the stream was read again", async () => {
  const saves: (number[] | string)[] = [];
  const follower = new NatsFollower({
    bucket: "policies",
    lastGood: {
      load: () => undefined,
      save: async (_, changes) => void saves.push(changes?.map((one) => one.revision) ?? "all"),
      close: async () => void saves.push("closed"),
    },
    clock: new FakeClock(),
    log: quietLog,
  });
  const learn = (...numbers: number[]): Promise<void> => {
    for (const number of numbers)
      follower.learn(assignRevision(route("orders", `spec ${number}`), number, FORMER));
    return nextTurn();
  };
  await learn(1);
  await learn(1, 3, 3);
  await learn(2, 4);
  const bucket = {
    usage: { count: 1 },
    state: async () => ({ identity: REPAIRED, isRepaired: true, lastRevision: 1, messageCount: 1 }),
    async follow(take: (entry: object) => void) {
      take({ revision: 1, content: assignRevision(route("carts", "new"), 1, REPAIRED) });
      return () => undefined;
    },
  };
  await follower.check(bucket as unknown as NatsBucket);
  await follower.close();
  expect(saves).toEqual(["all", [3], [2, 4], "all", "closed"]);
});
