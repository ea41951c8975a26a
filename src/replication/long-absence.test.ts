import { expect, test } from "vitest";
import type { Registry } from "../registry/core/registry.ts";
import type { StateEntry } from "./core/messages.ts";
import { LongAbsenceRecovery } from "./long-absence.ts";

test("a recovery keeps the instances that changed after their replica's list, but not delayed older changes", () => {
  const service = "default/orders";
  const ids = ["listed", "unlisted", "delayed", "overtaking", "later", "restarted"];
  const dropped: string[] = [];
  const group = { members: () => ids.map((id) => ({ service: { key: service }, id })) };
  const registry = { foreign: new Map([["b", group]]), drop: ({ id = "" }) => dropped.push(id) };
  const recovery = new LongAbsenceRecovery(registry as unknown as Registry);
  const at = (sequence: number, epoch = 1) => ({ replicaId: "b", epoch, sequence });
  const entries = (id: string) => [{ service, id, state: [] } as unknown as StateEntry];
  recovery.begin(0);
  recovery.changed(at(4), entries("delayed"));
  recovery.changed(at(11), entries("overtaking"));
  recovery.answered(at(10), entries("listed"));
  recovery.changed(at(12), entries("later"));
  recovery.changed(at(1, 2), entries("restarted"));
  recovery.end(["b"], { nowMs: 3_000, wallMs: 3_000 });
  expect(dropped).toEqual(["unlisted", "delayed"]);
});
