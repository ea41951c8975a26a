import { styleText } from "node:util";
import type { Log } from "./log.ts";
import { isSecretField, toRedactedJson } from "./logged-json.ts";

const LEVELS: readonly string[] = ["debug", "info", "warn", "error"];

const COLOURS = { warn: "yellow", error: "red" } as const;

/** Matches control characters, which a terminal would interpret. Logged text may come from other machines. */
const CONTROL = /\p{Cc}+/gu;

export interface TextLogOptions {
  /** The lowest level that is written. Any value other than the four levels disables the log, like pino's `silent`. */
  readonly level: string;
  readonly name: string;
  readonly hasColours: boolean;
  readonly now: () => Date;
  /** Receives one line without a line end. `isUrgent` is true for warnings and errors. */
  readonly write: (line: string, isUrgent: boolean) => void;
}

/** Creates a log with short lines, such as `17:49:02 agent  WARN the instance is unhealthy  instance=default/a/1`. */
export function createTextLog({ level, name, hasColours, now, write }: TextLogOptions): Log {
  const least = LEVELS.indexOf(level);
  const at = (own: keyof Log) => (fields: object, message: string) => {
    if (least < 0 || LEVELS.indexOf(own) < least) return;
    const time = now().toTimeString().slice(0, 8);
    const isLoud = own === "warn" || own === "error";
    const line = `${isLoud ? `${own.toUpperCase()} ` : ""}${message}${detailsOf(fields)}`;
    const text = `${time} ${name}  ${line}`.replace(CONTROL, " ");
    write(
      hasColours && isLoud ? styleText(COLOURS[own], text, { validateStream: false }) : text,
      isLoud,
    );
  };
  return { debug: at("debug"), info: at("info"), warn: at("warn"), error: at("error") };
}

function detailsOf(fields: object): string {
  const pairs = Object.entries(fields).filter(
    ([key, value]) => !isSecretField(key) && value !== undefined && value !== "",
  );
  const texts = pairs.map(([key, value]) =>
    key === "err" ? textOf(value) : `${key}=${textOf(value)}`,
  );
  return texts.length === 0 ? "" : `  ${texts.join(" ")}`;
}

function textOf(value: unknown): string {
  if (value instanceof Error) return value.message;
  const text = typeof value === "string" ? value : toRedactedJson(value);
  return typeof value === "string" && text.includes(" ") ? JSON.stringify(text) : text;
}
