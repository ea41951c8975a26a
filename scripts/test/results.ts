/** Collects the events of test runs, and turns them into the summary that ends a suite. */
import { stripVTControlCharacters } from "node:util";
import type { Durations } from "./durations.ts";
import { linesOf } from "./measured-steps.ts";

interface Failure {
  readonly type: "failed";
  readonly file: string;
  readonly name: string;
  readonly cause: string;
}

export interface Skip {
  readonly type: "skipped";
  readonly file: string;
  readonly name: string;
  /** The reason that the test gave, if any. */
  readonly note: string;
}

interface FileEnd {
  readonly type: "file";
  readonly file: string;
  readonly passed: number;
  readonly durationMs: number;
  readonly cpuMs: number;
}

export type TestEvent =
  { readonly type: "start"; readonly fileCount: number } | Failure | Skip | FileEnd;

/** A test that may be skipped in CI. */
export interface AllowedSkip {
  readonly file: string;
  /** How many of the file's tests may be skipped. */
  readonly count: number;
  readonly reason: string;
}

export interface SummaryOptions {
  /** Lists every skipped test, the slowest files, and the whole cause of each failure. */
  readonly isVerbose: boolean;
  /** If set, every other skipped test counts as a failure. */
  readonly allowedSkips?: readonly AllowedSkip[] | undefined;
}

/** These limits keep the summary on a screen or two. The log has everything. */
const SHOWN_SKIPPED_FILES = 15;
const SHOWN_CAUSE_LINES = 30;
const SHOWN_LINE_LENGTH = 400;
const SHOWN_SLOWEST = 10;

export class Results {
  readonly #files: FileEnd[] = [];
  readonly #failures: Failure[] = [];
  readonly #skips: Skip[] = [];

  add(event: TestEvent): void {
    if (event.type === "file") this.#files.push(event);
    else if (event.type === "failed") this.#failures.push(event);
    else if (event.type === "skipped") this.#skips.push(event);
  }

  get passed(): number {
    return this.#files.reduce((sum, { passed }) => sum + passed, 0);
  }

  get durations(): Durations {
    return new Map(
      this.#files.map(({ file, durationMs, cpuMs }) => [
        file,
        { seconds: durationMs / 1_000, cpuSeconds: cpuMs / 1_000, lines: linesOf(file) },
      ]),
    );
  }

  /** The record after this run. A file with a failure is not recorded. A file with a skipped test can only raise its record. */
  updated(record: Durations): Durations {
    const isIn = (events: readonly { file: string }[], file: string): boolean =>
      events.some((event) => event.file === file);
    const measured = [...this.durations].flatMap(([file, time]) => {
      if (isIn(this.#failures, file)) return [];
      if (!isIn(this.#skips, file)) return [[file, time] as const];
      const former = record.get(file);
      if (former === undefined) return [];
      const seconds = Math.max(former.seconds, time.seconds);
      const cpuSeconds = Math.max(former.cpuSeconds, time.cpuSeconds);
      return [[file, { seconds, cpuSeconds, lines: time.lines }] as const];
    });
    return new Map([...record, ...measured]);
  }

  get failed(): number {
    return this.#failures.length;
  }

  /** The last line is `N passed, N failed, N skipped`. */
  summary({ isVerbose, allowedSkips }: SummaryOptions): { text: string; isGood: boolean } {
    const forbidden = allowedSkips ? forbiddenSkips(this.#skips, allowedSkips) : [];
    const skips = this.#skips.filter((skip) => !forbidden.includes(skip));
    const failures = [...this.#failures, ...forbidden.map(asFailure)];
    const sections = [
      isVerbose ? ["The slowest files:", ...slowest(this.#files)] : [],
      skips.length === 0
        ? []
        : ["Skipped:", ...(isVerbose ? skips.map(skipLine) : skipsByFile(skips))],
      ...failures.map((failure) => failureLines(failure, isVerbose)),
      [`${this.passed} passed, ${failures.length} failed, ${skips.length} skipped`],
    ];
    const text = sections.flatMap((lines) => (lines.length === 0 ? [] : `\n${lines.join("\n")}\n`));
    return { text: text.join(""), isGood: failures.length === 0 && this.passed > 0 };
  }
}

function forbiddenSkips(skips: readonly Skip[], allowed: readonly AllowedSkip[]): Skip[] {
  return [...Map.groupBy(skips, ({ file }) => file)].flatMap(([file, ofFile]) =>
    ofFile.length <= (allowed.find((one) => one.file === file)?.count ?? 0) ? [] : ofFile,
  );
}

function asFailure({ file, name, note }: Skip): Failure {
  const cause = `The test was skipped${note && ` (${note})`}. In CI, only the tests in scripts/test/allowed-skips.ts may be skipped.`;
  return { type: "failed", file, name, cause };
}

function skipLine({ file, name, note }: Skip): string {
  return `  ${file} > ${name}${note && ` (${note})`}`;
}

function skipsByFile(skips: readonly Skip[]): string[] {
  const groups = Map.groupBy(
    skips,
    ({ file, note }) => `${file}${note && ` (${note.split("\n")[0]})`}`,
  );
  const lines = [...groups].map(([where, { length }]) =>
    `  ${length} in ${where}`.slice(0, SHOWN_LINE_LENGTH),
  );
  return shortened(lines, SHOWN_SKIPPED_FILES, "files");
}

export function failureLines({ file, name, cause }: Failure, isVerbose: boolean): string[] {
  const lines = stripVTControlCharacters(cause)
    .split("\n")
    .map((line) => `  ${line}`);
  const cut = lines.map((line) => line.slice(0, SHOWN_LINE_LENGTH));
  const title = [file, name].filter((part) => part !== "").join(" > ");
  return [`FAILED ${title}`, ...(isVerbose ? lines : shortened(cut, SHOWN_CAUSE_LINES, "lines"))];
}

function shortened(lines: readonly string[], limit: number, unit: string): string[] {
  if (lines.length <= limit) return [...lines];
  return [...lines.slice(0, limit), `  and ${lines.length - limit} more ${unit}`];
}

function slowest(files: readonly FileEnd[]): string[] {
  return files
    .toSorted((a, b) => b.durationMs - a.durationMs)
    .slice(0, SHOWN_SLOWEST)
    .map(({ file, durationMs }) => `${(durationMs / 1_000).toFixed(1).padStart(7)} s  ${file}`);
}
