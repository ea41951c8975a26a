import { beforeEach, expect, test } from "vitest";
import { FakeClock } from "../../test/support/determinism/fake-clock.ts";
import { TerminalLines } from "./terminal-lines.ts";

const clock = new FakeClock();
let isInForeground: boolean;
let written: string;
let lines: TerminalLines;

beforeEach(() => {
  isInForeground = true;
  written = "";
  const write = (text: string): void => {
    written += text;
  };
  lines = new TerminalLines({ clock, isInForeground: () => isInForeground, write });
});

test("in the foreground each line is written at once", () => {
  lines.write("one");
  lines.write("two");
  expect(written).toBe("one\ntwo\n");
});

test("in the background lines wait until the program is in the foreground again", () => {
  isInForeground = false;
  lines.write("one");
  clock.advance(60_000);
  lines.write("two");
  expect(written).toBe("");
  isInForeground = true;
  clock.advance(1_000);
  expect(written).toBe("one\ntwo\n");
});

test("the last hundred lines are kept, and dropped ones are counted", () => {
  isInForeground = false;
  for (let number = 1; number <= 102; number++) lines.write(`${number}`);
  lines.flush();
  expect(written.split("\n").slice(0, 2)).toEqual(["(2 earlier lines)", "3"]);
  expect(written).toMatch(/\n102\n$/);
});
