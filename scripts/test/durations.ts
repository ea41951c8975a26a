/** The recorded time of each test file. It orders the files, divides them into shards, and holds each suite to its budget. */
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";

export interface FileTime {
  readonly seconds: number;
  /** Includes the processes that the tests have started. */
  readonly cpuSeconds: number;
  /** The file's length when it was measured. */
  readonly lines: number;
}

/** By the file's path, relative to the repository. */
export type Durations = ReadonlyMap<string, FileTime>;

const HEADER = "seconds\tcpu_seconds\tlines\tfile";

/** Smaller changes are noise, such as the loading of modules that a worker's first file pays for. */
const MIN_GROWTH = { seconds: 3, share: 0.3 };

const SHOWN_GROWN = 5;

/** The cost that is assumed for a file without a record. */
const UNKNOWN_SECONDS = 1;

/** The record omits the time to load a file. */
const MIN_SECONDS = 0.05;

export function recordPath(suite: string): string {
  return join(import.meta.dirname, `durations-${suite}.tsv`);
}

/** @throws Error if a line is malformed, as after an unresolved merge */
export function readDurations(path: string): Durations {
  const lines = existsSync(path) ? readFileSync(path, "utf8").trim().split(/\r?\n/) : [];
  const durations = new Map<string, FileTime>();
  for (const [i, line] of lines.entries()) {
    if (line.trim() === HEADER || line.trim() === "") continue;
    const [, seconds, cpuSeconds, length, file] =
      /^(\d+\.?\d*)\t(\d+\.?\d*)\t(\d+)\t(\S[^\t]*?)\s*$/.exec(line) ?? [];
    if (file === undefined)
      throw new Error(
        `${path}:${i + 1}: expected three numbers and a path, separated by tabs. Resolve the merge conflict, or delete the line and run: npm run test:record`,
      );
    durations.set(file, {
      seconds: Number(seconds),
      cpuSeconds: Number(cpuSeconds),
      lines: Number(length),
    });
  }
  return durations;
}

/** Reads a suite's record for a command, which ends with a usage error if the record is malformed. */
export function readRecordOrExit(suite: string): Durations {
  try {
    return readDurations(recordPath(suite));
  } catch (error) {
    process.stderr.write(`${(error as Error).message}\n`);
    process.exit(2);
  }
}

export function writeDurations(path: string, durations: Durations): void {
  const lines = [...durations]
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .map(
      ([file, time]) =>
        `${time.seconds.toFixed(1)}\t${time.cpuSeconds.toFixed(1)}\t${time.lines}\t${file}`,
    );
  writeFileSync(path, `${[HEADER, ...lines].join("\n")}\n`);
}

/** A long file that starts last leaves the other workers idle. A file without a record may be long, so it starts first. */
export function longestFirst(files: readonly string[], record: Durations): string[] {
  const secondsOf = (file: string): number => record.get(file)?.seconds ?? Number.MAX_VALUE;
  return files.toSorted().sort((a, b) => secondsOf(b) - secondsOf(a));
}

/** Divides the files into shards of similar duration. The result does not depend on the order of `files`. */
export function shardsOf(files: readonly string[], count: number, record: Durations): string[][] {
  const shards = Array.from({ length: count }, () => ({ files: [] as string[], seconds: 0 }));
  for (const file of longestFirst(files, record)) {
    const shortest = shards.reduce((a, b) => (b.seconds < a.seconds ? b : a));
    shortest.files.push(file);
    shortest.seconds += Math.max(MIN_SECONDS, record.get(file)?.seconds ?? UNKNOWN_SECONDS);
  }
  return shards.map((shard) => shard.files);
}

/** Lists the files that have grown most, after discounting a machine that is slower for all files. */
export function growthReport(run: Durations, record: Durations): string[] {
  const measures = (["seconds", "cpuSeconds"] as const).map((key) => {
    const ratios = [...run].flatMap(([file, time]) => {
      const recorded = record.get(file)?.[key] ?? 0;
      return recorded < 1 ? [] : time[key] / recorded;
    });
    const median = ratios.sort((a, b) => a - b)[(ratios.length - 1) >> 1] ?? 1;
    return { key, slowdown: Math.max(1, median) };
  });
  const grown = [...run].flatMap(([file, time]) => {
    const former = record.get(file);
    const growths = measures.map(({ key, slowdown }) => {
      const recorded = former?.[key] ?? 0;
      const growth = time[key] / slowdown - recorded;
      return growth > MIN_GROWTH.seconds + MIN_GROWTH.share * recorded ? growth : 0;
    });
    const growth = Math.max(...growths);
    const line = `  ${file}: ${textOf(time)}, ${former ? `recorded ${textOf(former)}` : "not recorded"}`;
    return growth === 0 ? [] : { growth, line };
  });
  if (grown.length === 0) return [];
  const shown = grown.sort((a, b) => b.growth - a.growth).slice(0, SHOWN_GROWN);
  return ["These files have grown most:", ...shown.map(({ line }) => line)];
}

export function textOf({ seconds, cpuSeconds }: FileTime): string {
  return `${Math.round(seconds)} s (${Math.round(cpuSeconds)} s of CPU)`;
}
