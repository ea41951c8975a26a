import { existsSync, writeFileSync } from "node:fs";

/** The paths of libfaketime on Debian, for each architecture. */
const LIBRARIES = ["x86_64", "aarch64"].map(
  (machine) => `/usr/lib/${machine}-linux-gnu/faketime/libfaketimeMT.so.1`,
);

/** The library's path, or `undefined` when it is not installed (`apt-get install faketime`). */
export function findLibfaketime(): string | undefined {
  return LIBRARIES.find((path) => existsSync(path));
}

/** Skews one process's wall clock with libfaketime. */
export class FakedTime {
  readonly #path: string;
  /** A command prefix that runs a program with the skewed clock. */
  readonly command: readonly string[];

  /** @param path the file in which the clock offset is stored */
  constructor(path: string) {
    const library = findLibfaketime();
    if (library === undefined) {
      throw new Error("libfaketime is not installed; try: apt-get install faketime");
    }
    this.#path = path;
    this.set(0);
    const variables = [
      `LD_PRELOAD=${library}`,
      `FAKETIME_TIMESTAMP_FILE=${path}`,
      "FAKETIME_CACHE_DURATION=1",
      "FAKETIME_DONT_FAKE_MONOTONIC=1",
    ];
    this.command = ["env", ...variables];
  }

  /** Sets the clock offset in seconds. A positive offset is ahead of real time. */
  set(seconds: number): void {
    writeFileSync(this.#path, `${seconds < 0 ? "" : "+"}${seconds}\n`);
  }
}
