/** `npm run fuzz -- http|http2|registries [--seconds N] [--seed N] [--json]`. */
import { parseArgs } from "node:util";
import type { Random } from "../../src/shared/core/random.ts";
import { seededRandom } from "../support/determinism/seeded-random.ts";
import { emptyFuzzReport, fuzzHttp } from "./http.ts";
import { fuzzHttp2 } from "./http2.ts";

const USAGE = "usage: npm run fuzz -- http|http2|registries [--seconds N] [--seed N] [--json]";

/** The number of cases between two checks of the deadline. */
const CASES_AT_ONCE = 10_000;

interface Findings {
  readonly figures: Readonly<Record<string, number>>;
  readonly examples: readonly string[];
  /** A human-readable breakdown of the figures. */
  readonly details: readonly string[];
  readonly isClean: boolean;
}

async function readHttp(random: Random, endAtMs: number): Promise<Findings> {
  const report = emptyFuzzReport();
  while (performance.now() < endAtMs) fuzzHttp(report, random, CASES_AT_ONCE);
  const { cases, crashes, differences, byRule, examples } = report;
  const details = [...byRule].map(([rule, count]) => `${String(count).padStart(9)}  ${rule}`);
  const isClean = crashes + differences === 0;
  return { figures: { cases, crashes, differences }, examples, details, isClean };
}

async function relayHttp2(random: Random, endAtMs: number): Promise<Findings> {
  const report = await fuzzHttp2(random, () => performance.now() >= endAtMs);
  const { cases, crashes, examples } = report;
  const figures = { cases, crashes, slow_ms_max: Math.round(report.slowMsMax) };
  return { figures, examples: examples.slice(0, 20), details: [], isClean: crashes === 0 };
}

async function readRegistries(random: Random, endAtMs: number): Promise<Findings> {
  const { fuzzRegistries } = await import("./registries.ts");
  const { cases, crashes, examples, byReader } = await fuzzRegistries(
    random,
    () => performance.now() >= endAtMs,
  );
  const details = [...byReader].map(([name, count]) => `${String(count).padStart(9)}  ${name}`);
  return { figures: { cases, crashes }, examples, details, isClean: crashes === 0 };
}

const SUBJECTS = new Map([
  ["http", readHttp],
  ["http2", relayHttp2],
  ["registries", readRegistries],
]);

async function main(): Promise<number> {
  const { values, positionals } = parseArgs({
    allowPositionals: true,
    options: {
      seconds: { type: "string", default: "60" },
      // The default seed differs on each run, and is printed so that a failure can be reproduced.
      seed: { type: "string", default: String(Date.now() % 2 ** 31) },
      json: { type: "boolean", default: false },
    },
  });
  const [name = "", ...more] = positionals;
  const subject = SUBJECTS.get(name);
  if (subject === undefined || more.length > 0) {
    process.stderr.write(`${USAGE}\n`);
    return 2;
  }
  const seed = Number(values.seed);
  const endAtMs = performance.now() + Number(values.seconds) * 1_000;
  const found = await subject(seededRandom(seed), endAtMs);
  for (const example of found.examples) process.stderr.write(`${example}\n`);
  if (values.json) {
    process.stdout.write(`${JSON.stringify({ name, seed, ...found.figures })}\n`);
  } else {
    const figures = Object.entries(found.figures).map(([key, value]) => `${key} ${value}`);
    process.stdout.write(`seed ${seed}: ${figures.join(", ")}\n`);
    for (const line of found.details) process.stdout.write(`${line}\n`);
  }
  return found.isClean ? 0 : 1;
}

process.exit(await main());
