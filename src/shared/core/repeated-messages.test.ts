import { expect, test } from "vitest";
import { RepeatedLogFilter } from "./repeated-messages.ts";

test("a repeated log message is allowed once a minute, even if other messages come in between", () => {
  const messages = new RepeatedLogFilter();
  const due = (nowMs: number): boolean[] =>
    ["a", "b", "c"].map((text) => messages.isDue(text, nowMs));
  expect(due(0)).toEqual([true, true, true]);
  expect(due(59_999)).toEqual([false, false, false]);
  expect(due(60_000)).toEqual([true, true, true]);
  messages.forget();
  expect(due(60_001)).toEqual([true, true, true]);
});

test("RepeatedLogFilter remembers a bounded number of messages", () => {
  const messages = new RepeatedLogFilter();
  for (let i = 0; i < 64; i++) messages.isDue(String(i), 0);
  expect(messages.isDue("0", 0)).toBe(false);
  messages.isDue("another", 0);
  expect(messages.isDue("0", 0)).toBe(true);
});
