import { isatty } from "node:tty";
import { logLevelOf } from "../core/log-level.ts";
import { createJournalLog, logsToJournal } from "../process/systemd-journal.ts";
import { isInForeground } from "../process/terminal.ts";
import { TerminalLogBuffer } from "../process/terminal-lines.ts";
import { systemClock } from "../timing/system-clock.ts";
import { createEcsLog } from "./ecs-log.ts";
import type { Log } from "./log.ts";
import { lostLines } from "./lost-lines.ts";
import { createPinoLog, stderrDestination } from "./pino-log.ts";
import { createTextLog } from "./text-log.ts";

const STDERR = 2;

export interface ProgramLogOptions {
  /** The environment, for WEIR_LOG_LEVEL. */
  readonly env: Readonly<Record<string, string | undefined>>;
  /** The program, such as `agent` or `server`. */
  readonly name: string;
  readonly format: "auto" | "text" | "json" | "ecs";
}

/** A program's log on standard error: by default short lines at a terminal, otherwise JSON lines. */
export function createProgramLog(options: ProgramLogOptions): Log {
  const log = logsToJournal(options.env)
    ? createJournalLog((prefixed) => formattedLog(options, prefixed))
    : formattedLog(options, (text) => text);
  lostLines.log = log;
  return log;
}

function formattedLog(
  { env, name, format }: ProgramLogOptions,
  prefixed: (text: string) => string,
): Log {
  const stream = stderrDestination();
  const target = { write: (text: string): void => stream.write(prefixed(text)) };
  const level = logLevelOf(env);
  if (format === "ecs") return createEcsLog(level, `weir-${name}`, target);
  const isTerminal = isatty(STDERR);
  if (format === "json" || (format === "auto" && !isTerminal))
    return createPinoLog(level, `weir-${name}`, target);
  const lines = new TerminalLogBuffer({
    clock: systemClock,
    isInForeground: () => !isTerminal || isInForeground(),
    write: (text) => void process.stderr.write(text, lostLines.noteWrite),
  });
  process.once("exit", (code) => {
    if (code !== 0) lines.flush();
  });
  const hasColours = isTerminal && process.stderr.hasColors();
  return createTextLog({
    level: level === "trace" ? "debug" : level,
    name,
    hasColours,
    now: () => new Date(),
    write: (line, isUrgent) => lines.write(prefixed(line), isUrgent),
  });
}
