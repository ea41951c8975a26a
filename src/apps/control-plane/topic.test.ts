import { expect, test, vi } from "vitest";
import { z } from "zod";
import type { Bus } from "../../shared/nats/bus.ts";
import { ClusterSubjects } from "../../shared/nats/core/subjects.ts";
import { BroadcastTopic } from "./topic.ts";

test("a malformed message from a peer is reported, but an empty message is ignored", () => {
  const [subscribe, unreadable, listener] = [vi.fn(), vi.fn(), vi.fn()];
  const peers = {
    bus: { subscribe } as unknown as Bus,
    subjects: new ClusterSubjects("weir"),
    unreadable,
  };
  new BroadcastTopic("traffic", z.number(), { replicaId: "a", peers }).subscribe(listener);
  for (const text of ["1", "", "{"]) subscribe.mock.calls[0]?.[1]({ payload: Buffer.from(text) });
  expect([listener.mock.calls, unreadable.mock.calls]).toEqual([[[1]], [["traffic"]]]);
});
