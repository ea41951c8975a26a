import { expect, test } from "vitest";
import { pinoLog } from "../log/pino-log.ts";
import { isJournal, journalLog, journalText } from "./systemd-journal.ts";

test("each line for the systemd journal starts with the priority of its log level", () => {
  const lines: string[] = [];
  const log = journalLog((prefixed) =>
    pinoLog("debug", "weir", { write: (line) => void lines.push(prefixed(line)) }),
  );
  for (const level of ["error", "warn", "info", "debug"] as const) log[level]({}, "a\nb");
  expect(lines.map((line) => line.replace(/\{.*\}\n$/, ""))).toEqual(["<3>", "<4>", "<6>", "<7>"]);
  expect(journalText("error", "a\n<0>b\n")).toBe("<3>a\n<3><0>b\n");
});

test("an inherited JOURNAL_STREAM is ignored when standard error is redirected", () => {
  expect(isJournal({ JOURNAL_STREAM: "0:0" })).toBe(false);
});
