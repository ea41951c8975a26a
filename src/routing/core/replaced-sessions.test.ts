import { expect, test } from "vitest";
import type { InstanceId } from "../../shared/core/names.ts";
import { RolloutSessionDrain } from "./replaced-sessions.ts";
import type { RolloutTraffic } from "./route-spec.ts";

const IDS = ["v0", "v1", "v2"] as InstanceId[];
const INSTANCES = IDS.map((id) => ({ id, metadata: new Map([["version", id]]) }));
const [v0, v1, v2] = [{ version: "v0" }, { version: "v1" }, { version: "v2" }];
const HALF = { to: v2, percent: 50, retired: [v0] };
const FULL = { ...HALF, percent: 100 };
const PROMOTED = { to: v2, state: "promoted", retired: [v0, v1], changedAtMs: 0 };
const ABORTED = { to: v2, state: "aborted", retired: [v0, v2] };
const NEXT = { to: { version: "v3" }, percent: 1, retired: [v0, v1] };

/** @param states rollout states, keyed by their arrival time */
function after(states: Record<number, RolloutTraffic>): RolloutSessionDrain {
  const sessions = new RolloutSessionDrain();
  for (const [time, rollout] of Object.entries(states))
    sessions.follow(rollout, INSTANCES, 60, { nowMs: Number(time), wallMs: Number(time) });
  return sessions;
}

test.each([
  ["a promotion by an operator", { 0: HALF, 10: PROMOTED }, 70],
  ["the last step", { 0: HALF, 10: FULL, 30: PROMOTED }, 70],
  ["a repeated last step", { 0: FULL, 10: HALF, 30: FULL }, 90],
  ["a promotion that another rollout follows", { 0: HALF, 10: PROMOTED, 20: NEXT }, 70],
  ["a promotion before the process started", { 40: PROMOTED }, 60],
])(
  "a replaced version keeps its sticky sessions for one drain period after %s",
  (_, states, endMs) => {
    const sessions = after(states);
    expect(IDS.filter((id) => sessions.keepsSessions(id, endMs - 1))).toEqual(["v1"]);
    expect(sessions.keepsSessions("v1", endMs)).toBe(false);
    expect([sessions.nextEndMs(40), sessions.nextEndMs(endMs)]).toEqual([endMs, undefined]);
  },
);

test("a version whose rollout was aborted keeps no sticky sessions, even when the next rollout begins", () => {
  expect(after({ 0: HALF, 10: ABORTED }).keepsSessions("v2", 10)).toBe(false);
  const next = { ...NEXT, retired: ABORTED.retired };
  expect(after({ 0: HALF, 10: ABORTED, 20: next }).keepsSessions("v2", 20)).toBe(false);
});
