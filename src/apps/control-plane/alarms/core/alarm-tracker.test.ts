import { expect, test } from "vitest";
import { alarmKey } from "./alarm.ts";
import { AlarmTracker } from "./alarm-tracker.ts";

const CAUSE = { rule: "errors", subject: "db", what: "", fix: "" };
const EFFECT = { rule: "errors", subject: "web", what: "", fix: "" };
const CAUSED = { ...EFFECT, causedBy: alarmKey(CAUSE) };

/** Observes each phase's problems every five seconds. @returns the subjects of the alarms to send afterwards */
function sentAfter(...phases: [seconds: number, ...problems: (typeof CAUSE)[]][]): string[] {
  const rule = { id: "errors", severity: "error", title: "", why: "", forMs: 60_000 } as const;
  const rules = [{ ...rule, find: () => [] }];
  const tracker = new AlarmTracker({ rules, settings: {}, resolveAfterMs: 60_000 });
  let nowMs = 0;
  for (const [seconds, ...problems] of phases)
    for (const endMs = nowMs + seconds * 1_000; nowMs < endMs; nowMs += 5_000)
      tracker.observe({ problems, unjudged: [] }, nowMs, nowMs);
  return tracker.found.map(({ subject }) => subject);
}

test("an alarm stands for the effects that begin with its problem", () => {
  expect(sentAfter([30, CAUSE], [70, CAUSE, CAUSED])).toEqual(["db"]);
});

test("an effect that becomes muted stays covered", () => {
  const muted = { ...EFFECT, isMuted: true };
  expect(sentAfter([70, CAUSE, CAUSED], [70, CAUSE, muted])).toEqual(["db"]);
});

test("an old alarm does not stand for an effect that begins much later", () => {
  expect(sentAfter([3_600, CAUSE], [70, CAUSE, CAUSED])).toEqual(["db", "web"]);
});

test("a cause that comes and goes is sent for as long as it stands for an effect", () => {
  expect(sentAfter([65, EFFECT], [5, CAUSE, CAUSED], [20, EFFECT])).toEqual(["db"]);
});

test.each([
  ["its cause is found again", CAUSED, ["db"]],
  ["it has no cause any more", EFFECT, ["db", "web"]],
])("after a restart, an unsent effect waits until %s", (_, later, expected) => {
  const rule = { id: "errors", severity: "error", title: "", why: "", forMs: 60_000 } as const;
  const rules = [{ ...rule, find: () => [] }];
  const tracker = new AlarmTracker({ rules, settings: {}, resolveAfterMs: 60_000 });
  const details = { severity: "error", why: "", startedAtMs: 0 } as const;
  const sent = [{ ...CAUSE, ...details }];
  for (const problem of [CAUSE, EFFECT]) tracker.restore({ ...problem, ...details }, 0);
  const subjectsAt = (nowMs: number, effect: typeof EFFECT) => {
    tracker.observe({ problems: [CAUSE, effect], unjudged: [] }, nowMs, nowMs, sent);
    return tracker.found.map(({ subject }) => subject);
  };
  expect(subjectsAt(10_000, EFFECT)).toEqual(["db"]);
  expect(subjectsAt(35_000, later)).toEqual(expected);
});
