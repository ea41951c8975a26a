/** Log levels for the systemd journal, which takes a line's priority from a prefix and removes that prefix. Source: sd-daemon(3). */
import { fstatSync } from "node:fs";
import { interceptLog, type Log } from "../log/log.ts";

const PRIORITIES = { debug: 7, info: 6, warn: 4, error: 3 } as const;

type Level = keyof typeof PRIORITIES;

/** Whether standard error goes to the journal. A process with redirected output also inherits JOURNAL_STREAM. */
export function logsToJournal(env: Readonly<Record<string, string | undefined>>): boolean {
  if (!env["JOURNAL_STREAM"]) return false;
  const { dev, ino } = fstatSync(2, { bigint: true });
  return env["JOURNAL_STREAM"] === `${dev}:${ino}`;
}

export function withJournalPriority(level: Level, text: string): string {
  return text.replace(/[^\n]+/g, `<${PRIORITIES[level]}>$&`);
}

/** Adds journal priorities to a log. @param open creates a synchronous log that passes its output through `prefixed` */
export function createJournalLog(open: (prefixed: (text: string) => string) => Log): Log {
  let current: Level = "info";
  const log = open((text) => withJournalPriority(current, text));
  return interceptLog(log, (level, fields, message) => {
    current = level;
    log[level](fields, message);
    current = "info";
  });
}
