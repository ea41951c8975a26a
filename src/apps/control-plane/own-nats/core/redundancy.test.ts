import { expect, test } from "vitest";
import type { NatsReplica } from "../../identity/core/nats-members.ts";
import { damagedOf, redundancyOf, type Situation } from "./redundancy.ts";

const natsMember = (id: string, host: string): NatsReplica => ({
  ...{ replicaId: id, holder: id, publicKey: id, sealed: "" },
  nats: { name: id, pin: "", address: `${host}:7400` },
});

const ALL = ["a", "b", "c"];
const [A, B] = [natsMember("a", "10.0.0.1"), natsMember("b", "10.0.0.2")];
const WELL: Situation = {
  ...{
    natsMembers: [A, B, natsMember("c", "10.0.0.3")],
    aliveIds: ALL,
    hasMoved: true,
    problem: "",
  },
  groups: [{ size: 3, current: ALL }],
};

test("three replicas on three machines, each with all data, would survive a loss", () => {
  expect(redundancyOf(WELL)).toEqual({ survivesLoss: true, reason: "" });
});

test.each<[string, Partial<Situation>]>([
  ["it has 2 of 3 replicas", { natsMembers: [A, B] }],
  ["nothing is heard of c", { aliveIds: ["a", "b"] }],
  ["has not moved", { hasMoved: false }],
  ["NATS does not say", { groups: undefined }],
  ["the NATS server of c", { groups: [{ size: 3, current: ["a", "b"] }] }],
  ["still counts a server", { groups: [{ size: 4, current: ALL }] }],
  ["share a machine", { natsMembers: [A, B, natsMember("c", "10.0.0.2")] }],
])("a cluster would not survive when it says: %s", (reason, change) => {
  expect(redundancyOf({ ...WELL, ...change })).toEqual({
    survivesLoss: false,
    reason: expect.stringContaining(reason),
  });
});

test.each([
  ["9@20 15@20 15@20", "0"],
  ["15@20 15@20 15@20", undefined],
  ["14@19 15@20 15@20", undefined],
  ["9@20 9@20 15@20", undefined],
  ["9@20 15@20", undefined],
])("of copies with the messages and revisions %s, %s is damaged", (text, name) => {
  const copies = text.split(" ").map((one, i) => {
    const [messages = 0, lastRevision = 0] = one.split("@").map(Number);
    return { name: String(i), messages, lastRevision };
  });
  expect(damagedOf(copies)).toBe(name);
});
