import type { Random } from "../../src/shared/core/random.ts";
import { registryApiFuzzCases } from "./registry-ports.ts";
import { registryStoreFuzzCases } from "./registry-stores.ts";

/** The number of cases per API that share one control plane, so that later requests see earlier requests' state. */
const CASES_A_ROUND = 100;

/** The sessions per fuzzing round. The number is low, because each session opens a connection. */
const SESSIONS_A_ROUND = 10;

/** A generous timeout that only detects hangs. */
const STUCK_MS = 20_000;

function unlessStuck(running: Promise<void>): Promise<void> {
  return new Promise((resolve, reject) => {
    const timer = setTimeout(() => reject(new Error("the case does not end")), STUCK_MS);
    running.then(resolve, reject).finally(() => clearTimeout(timer));
  });
}

/** Fuzzes Weir's parsers for Consul, Eureka, Nacos and ZooKeeper. Any failure other than a rejection is a crash. */
export async function fuzzRegistries(random: Random, isOver: () => boolean) {
  const report = {
    cases: 0,
    crashes: 0,
    examples: [] as string[],
    byReader: new Map<string, number>(),
  };
  let input = "";
  const note = (text: string): void => {
    input = text;
  };
  const crashed = (error: unknown): void => {
    const trace = (error instanceof Error ? (error.stack ?? "") : String(error))
      .split("\n", 3)
      .join("\n");
    report.crashes++;
    if (report.examples.some((known) => known.startsWith(trace))) return;
    report.examples.push(`${trace}\n    after ${input.slice(0, 1_000)}`);
  };
  const run = async (cases: Record<string, () => Promise<void>>, count: number): Promise<void> => {
    for (let i = 0; i < count; i++) {
      for (const [name, one] of Object.entries(cases)) {
        await unlessStuck(one()).catch(crashed);
        report.cases++;
        report.byReader.set(name, (report.byReader.get(name) ?? 0) + 1);
      }
    }
  };
  process.on("uncaughtException", crashed);
  const stores = await registryStoreFuzzCases(random, note);
  const { entry, ...sessions } = stores.cases;
  do {
    await run({ ...registryApiFuzzCases(random, note), entry }, CASES_A_ROUND);
    await run(sessions, SESSIONS_A_ROUND);
  } while (!isOver());
  stores.stop();
  process.off("uncaughtException", crashed);
  return report;
}
