import { type DestinationStream, pino } from "pino";
import type { Log } from "../ports/log.ts";

/** Writes JSON lines to stderr, so that stdout is free for data. @param name of the program. */
export function pinoLog(
  level: string,
  name: string,
  target: DestinationStream = standardError(),
): Log {
  return pino({ level, name, redact: ["token", "*.token", "headers.authorization"] }, target);
}

/** Writes synchronously, so that a crash loses no line. */
export function standardError(): DestinationStream {
  return pino.destination({ fd: 2, sync: true });
}
