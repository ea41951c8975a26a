import { isatty } from "node:tty";
import { logLevelOf } from "../core/log-level.ts";
import { isJournal, journalLog } from "../process/systemd-journal.ts";
import { isInForeground } from "../process/terminal.ts";
import { TerminalLines } from "../process/terminal-lines.ts";
import { systemClock } from "../timing/system-clock.ts";
import { ecsLog } from "./ecs-log.ts";
import type { Log } from "./log.ts";
import { pinoLog, standardError } from "./pino-log.ts";
import { textLog } from "./text-log.ts";

const STDERR = 2;

export interface ProgramLogOptions {
  /** The environment, for WEIR_LOG_LEVEL. */
  readonly env: Readonly<Record<string, string | undefined>>;
  /** The program, such as `agent` or `server`. */
  readonly name: string;
  readonly format: "auto" | "text" | "json" | "ecs";
}

/** A program's log on standard error: by default short lines at a terminal, otherwise JSON lines. */
export function programLog(options: ProgramLogOptions): Log {
  if (isJournal(options.env)) return journalLog((prefixed) => formattedLog(options, prefixed));
  return formattedLog(options, (text) => text);
}

function formattedLog(
  { env, name, format }: ProgramLogOptions,
  prefixed: (text: string) => string,
): Log {
  const stream = standardError();
  const target = { write: (text: string): void => stream.write(prefixed(text)) };
  const level = logLevelOf(env);
  if (format === "ecs") return ecsLog(level, `weir-${name}`, target);
  const isTerminal = isatty(STDERR);
  if (format === "json" || (format === "auto" && !isTerminal))
    return pinoLog(level, `weir-${name}`, target);
  const lines = new TerminalLines({
    clock: systemClock,
    isInForeground: () => !isTerminal || isInForeground(),
    write: (text) => void process.stderr.write(text),
  });
  process.once("exit", (code) => {
    if (code !== 0) lines.flush();
  });
  const hasColours = isTerminal && process.stderr.hasColors();
  return textLog({
    level: level === "trace" ? "debug" : level,
    name,
    hasColours,
    now: () => new Date(),
    write: (line) => lines.write(prefixed(line)),
  });
}
