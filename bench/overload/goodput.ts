import { readFileSync, rmSync } from "node:fs";
import { h2load } from "../proxy/h2load.ts";

/** A response that takes longer is useless to its client. */
const DEADLINE_SECONDS = 3;
const PEAK_SECONDS = 5;
const OVERLOAD_SECONDS = 15;

/** Goodput counts only after the backlog has built up. */
const BUILD_UP_SECONDS = 5;

/** A gateway does not serve names under `.weir`. */
export const SITE = "shop.example.com";

/** How h2load loads one kind of port. */
export interface Workload {
  /** The protocol and the URL. */
  readonly target: readonly string[];
  /** Saturates the port without a backlog. */
  readonly peak: readonly string[];
  /** Offers a fixed rate. */
  readonly paced: (perSecond: number) => readonly string[];
}

/** Requests on persistent connections. A client has at most `streams` requests in flight. */
export function requests(target: readonly string[], clients: number, streams = 1): Workload {
  return {
    target,
    peak: ["-c64", `-D${PEAK_SECONDS}`],
    paced: (perSecond) => [
      `-c${clients}`,
      `-m${streams}`,
      `--rps=${perSecond / clients}`,
      `-D${OVERLOAD_SECONDS}`,
    ],
  };
}

/** Visitors that each open a TLS connection, send one request, and give up at the deadline. */
export function visitors(url: string): Workload {
  return {
    target: ["--h1", url],
    peak: ["-c600", "-n600"],
    paced(perSecond) {
      const perPeriod = Math.ceil(perSecond / 20);
      const count = perPeriod * 20 * OVERLOAD_SECONDS;
      return [
        `-c${count}`,
        `-n${count}`,
        `-r${perPeriod}`,
        "--rate-period=50ms",
        `-T${DEADLINE_SECONDS}`,
      ];
    },
  };
}

/** Returns the successful responses per second at saturation. */
export async function peakOf({ target, peak }: Workload, logFile: string): Promise<number> {
  const ends = await successes([...peak, ...target], logFile);
  return ends.length / (ends.at(-1) ?? 1);
}

/** Returns the timely, successful responses per second while `perSecond` are offered. */
export async function goodputOf(
  { target, paced }: Workload,
  perSecond: number,
  logFile: string,
): Promise<number> {
  const ends = await successes([...paced(perSecond), ...target], logFile);
  return (
    ends.filter((end) => end >= BUILD_UP_SECONDS && end < OVERLOAD_SECONDS).length /
    (OVERLOAD_SECONDS - BUILD_UP_SECONDS)
  );
}

/** Returns when each timely, successful response ended, in seconds since the start. */
async function successes(flags: readonly string[], logFile: string): Promise<number[]> {
  rmSync(logFile, { force: true });
  const startUs = Date.now() * 1_000;
  await h2load(
    [`--log-file=${logFile}`, ...flags],
    flags.at(-1)?.startsWith("https:") ? SITE : undefined,
  );
  return readFileSync(logFile, "utf8")
    .split("\n")
    .flatMap((line) => {
      const [sentUs = 0, status, durationUs = 0] = line.split("\t").map(Number);
      return status === 200 && durationUs <= DEADLINE_SECONDS * 1e6
        ? (sentUs + durationUs - startUs) / 1e6
        : [];
    });
}
