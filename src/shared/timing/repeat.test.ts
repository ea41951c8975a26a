import { expect, test, vi } from "vitest";
import { FakeClock } from "../../../test/support/determinism/fake-clock.ts";
import { repeatTogether } from "./repeat.ts";

test("tasks with one interval run together, stop separately, and leave no timer", () => {
  const clock = new FakeClock();
  const startMs = clock.nowMs();
  const runs: string[] = [];
  const start = (name: string, everyMs: number): (() => void) =>
    repeatTogether(clock, everyMs, () => runs.push(`${name} ${clock.nowMs() - startMs}`));
  const stopFirst = start("a", 100);
  clock.advance(30);
  const stops = [start("b", 100), start("c", 150)];
  clock.advance(70);
  stopFirst();
  clock.advance(100);
  for (const stop of stops) stop();
  const after = vi.spyOn(clock, "after");
  clock.advance(550);
  expect(after).not.toHaveBeenCalled();
  start("d", 100);
  clock.advance(100);
  expect(runs).toEqual(["a 100", "b 100", "c 180", "b 200", "d 850"]);
});
