import { expect, test } from "vitest";
import { isCrash } from "./application-exit.ts";

test.for([
  [{ code: 0, signal: "" }, false],
  [{ code: 0, signal: "SIGINT" }, false],
  [{ code: 0, signal: "SIGTERM" }, false],
  [{ code: 0, signal: "SIGHUP" }, false],
  [{ code: 0, signal: "SIGPIPE" }, false],
  [{ code: 130, signal: "" }, false],
  [{ code: 143, signal: "" }, false],
  [{ code: 1, signal: "" }, true],
  [{ code: 137, signal: "" }, true],
  [{ code: 0, signal: "SIGKILL" }, true],
  [{ code: 0, signal: "SIGSEGV" }, true],
  [{ code: 143, signal: "", isOutOfMemory: true }, true],
] as const)("the exit %j is a crash: %s", ([exit, expected]) => {
  expect(isCrash(exit)).toBe(expected);
});
