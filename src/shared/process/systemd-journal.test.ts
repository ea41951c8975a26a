import { expect, test } from "vitest";
import { createPinoLog } from "../log/pino-log.ts";
import { createJournalLog, logsToJournal, withJournalPriority } from "./systemd-journal.ts";

test("each line for the systemd journal starts with the priority of its log level", () => {
  const lines: string[] = [];
  const log = createJournalLog((prefixed) =>
    createPinoLog("debug", "weir", { write: (line) => void lines.push(prefixed(line)) }),
  );
  for (const level of ["error", "warn", "info", "debug"] as const) log[level]({}, "a\nb");
  expect(lines.map((line) => line.replace(/\{.*\}\n$/, ""))).toEqual(["<3>", "<4>", "<6>", "<7>"]);
  expect(withJournalPriority("error", "a\n<0>b\n")).toBe("<3>a\n<3><0>b\n");
});

test("an inherited JOURNAL_STREAM is ignored when standard error is redirected", () => {
  expect(logsToJournal({ JOURNAL_STREAM: "0:0" })).toBe(false);
});
