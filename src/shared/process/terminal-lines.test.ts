import { beforeEach, expect, test } from "vitest";
import { FakeClock } from "../../../test/support/determinism/fake-clock.ts";
import { TerminalLogBuffer } from "./terminal-lines.ts";

const clock = new FakeClock();
let isInForeground: boolean;
let written: string;
let lines: TerminalLogBuffer;

beforeEach(() => {
  isInForeground = true;
  written = "";
  const write = (text: string): void => {
    written += text;
  };
  lines = new TerminalLogBuffer({ clock, isInForeground: () => isInForeground, write });
});

test("log lines are written immediately while the program is in the foreground", () => {
  lines.write("one");
  lines.write("two");
  expect(written).toBe("one\ntwo\n");
});

test("log lines are buffered until a background program returns to the foreground", () => {
  isInForeground = false;
  lines.write("one");
  clock.advance(60_000);
  lines.write("two");
  expect(written).toBe("");
  isInForeground = true;
  clock.advance(1_000);
  expect(written).toBe("one\ntwo\n");
});

test("a background process keeps its last hundred log lines, and counts the dropped ones", () => {
  isInForeground = false;
  for (let number = 1; number <= 102; number++) lines.write(`${number}`);
  lines.flush();
  expect(written.split("\n").slice(0, 2)).toEqual(["(2 earlier lines)", "3"]);
  expect(written).toMatch(/\n102\n$/);
});

test("a background program writes warnings immediately, and still holds routine lines back", () => {
  isInForeground = false;
  lines.write("routine");
  lines.write("warning", true);
  expect(written).toBe("warning\n");
  lines.flush();
  expect(written).toBe("warning\nroutine\n");
});
