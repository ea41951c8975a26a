import { existsSync, writeFileSync } from "node:fs";

/** Debian's, and that of its other architectures. */
const LIBRARIES = ["x86_64", "aarch64"].map(
  (machine) => `/usr/lib/${machine}-linux-gnu/faketime/libfaketimeMT.so.1`,
);

/** The library's path, or `undefined` when it is not installed (`apt-get install faketime`). */
export function findLibfaketime(): string | undefined {
  return LIBRARIES.find((path) => existsSync(path));
}

/** A machine's wall clock that is wrong, as libfaketime shows it to one process. */
export class FakedTime {
  readonly #path: string;
  /** Starts a program in that time. */
  readonly command: readonly string[];

  /** @param path for a small file */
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

  /** Seconds ahead. */
  set(seconds: number): void {
    writeFileSync(this.#path, `${seconds < 0 ? "" : "+"}${seconds}\n`);
  }
}
