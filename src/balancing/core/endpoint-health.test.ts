import { expect, test } from "vitest";
import {
  AT_ONCE,
  type EndpointHealth,
  type HealthEvent,
  nextHealth,
  SERVING,
} from "./endpoint-health.ts";

const EVENTS = {
  streak: { type: "skipped", cause: "errors", why: "" },
  timeout: { type: "skipped", cause: "connect", why: "" },
  errors: { type: "failed", cause: "errors", why: "" },
  silence: { type: "failed", cause: "silence", why: "" },
  refusal: { type: "failed", cause: "connect", why: "" },
  answer: { type: "answered", beganAtMs: 1 },
  lateAnswer: { type: "answered", beganAtMs: -1 },
  probe: { type: "connected", isProven: true },
  agentProbe: { type: "connected", isProven: false },
  trial: { type: "trial-began" },
  peer: { type: "peer-recovered" },
  overload: { type: "reviewed", arePeersOverloaded: true },
  pardon: { type: "pardoned" },
  time: { type: "reviewed", arePeersOverloaded: false },
} satisfies Record<string, HealthEvent>;

type Name = keyof typeof EVENTS;

const after = (...names: Name[]): EndpointHealth =>
  names.reduce((health, name) => nextHealth(health, EVENTS[name], 0), SERVING);

const nameOf = ({ state, cause }: EndpointHealth): string => `${state} ${cause ?? ""}`.trim();

const UNRECOVERED = {
  "failed errors": "streak errors",
  "failed silence": "silence",
  "failed connect": "timeout refusal",
};

/** Each row has the events that lead to a state, and for each next state the events that cause it a minute later. */
test.each<[Name[], Record<string, string>]>([
  [
    [],
    {
      "skipped errors": "streak",
      "skipped connect": "timeout",
      "failed errors": "errors",
      "failed silence": "silence",
      "failed connect": "refusal",
    },
  ],
  [
    ["streak"],
    {
      "skipped connect": "timeout",
      "failed errors": "errors silence",
      "failed connect": "refusal",
      serving: "answer overload pardon time",
    },
  ],
  [
    ["timeout"],
    { "failed connect": "errors silence refusal", serving: "answer probe agentProbe pardon" },
  ],
  [["errors"], { "failed connect": "timeout refusal", serving: "answer pardon" }],
  [["silence"], { "failed connect": "timeout refusal", serving: "answer lateAnswer pardon" }],
  [["refusal"], { serving: "answer probe pardon", unproven: "agentProbe" }],
  [
    ["refusal", "agentProbe"],
    { ...UNRECOVERED, serving: "answer probe pardon", "on-trial": "trial" },
  ],
  [
    ["refusal", "agentProbe", "trial"],
    { ...UNRECOVERED, serving: "answer pardon", unproven: "overload time" },
  ],
])("after the events %j, only the listed events change the state", (history, expected) => {
  const health = after(...history);
  const changes: Record<string, string> = {};
  for (const [name, event] of Object.entries(EVENTS)) {
    const next = nameOf(nextHealth(health, event, 60_000));
    if (next !== nameOf(health)) changes[next] = `${changes[next] ?? ""} ${name}`.trim();
  }
  expect(changes).toEqual(expected);
});

test("the wait for a trial doubles up to 30 s, and ends when a peer recovers", () => {
  const waits = [0, 1, 2, 3, 4].map(
    (count) => after("errors", ...Array(count).fill("trial")).untilMs,
  );
  expect(waits).toEqual([4_000, 8_000, 16_000, 30_000, 30_000]);
  expect(after("errors", "trial", "peer").untilMs).toBe(AT_ONCE);
});

test("weak evidence sends nothing to a backup, even if the peers are overloaded", () => {
  expect([after("streak", "overload").spills, after("errors", "overload").spills]).toEqual([
    false,
    true,
  ]);
});
