import { type DestinationStream, pino } from "pino";
import type { Log } from "./log.ts";
import { lostLines } from "./lost-lines.ts";

/** Writes JSON lines to stderr, so that stdout is free for data. @param name the program's name */
export function createPinoLog(
  level: string,
  name: string,
  target: DestinationStream = stderrDestination(),
): Log {
  return pino({ level, name, redact: ["token", "*.token", "headers.authorization"] }, target);
}

/**
 * Writes synchronously, so that a crash loses no line. A line that cannot be written is dropped and counted, because a full disk
 * or a closed terminal must not end a program that carries traffic.
 */
export function stderrDestination(): DestinationStream {
  let failure: Error | undefined;
  // After an error, pino's stream would keep all later lines in memory, so a new stream replaces it.
  const open = (): DestinationStream =>
    pino.destination({ fd: 2, sync: true }).on("error", (error: Error) => {
      failure = error;
      stream = open();
    });
  let stream = open();
  return {
    write(line) {
      failure = undefined;
      stream.write(line);
      lostLines.noteWrite(failure);
    },
  };
}
