import { expect, test } from "vitest";
import { isInterrupt } from "./application-exit.ts";

test.for([
  [{ code: 0, signal: "SIGINT" }, true],
  [{ code: 130, signal: "" }, true],
  [{ code: 1, signal: "" }, false],
  [{ code: 0, signal: "SIGKILL" }, false],
] as const)("the exit %j is that of Ctrl-C: %s", ([exit, expected]) => {
  expect(isInterrupt(exit)).toBe(expected);
});
