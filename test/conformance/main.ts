/** `npm run test:conformance [-- NAME...]`: runs third-party test suites, and prints `N passed, N failed`. */
import { parseArgs } from "node:util";
import type { RunOutcome } from "../e2e/harness/scale.ts";
import { runDifferential } from "./differential/differential.ts";
import { runGatewayConformance } from "./kubernetes/gateway-api/conformance.ts";
import { runGatewayApiTest } from "./kubernetes/gateway-api/operation.ts";
import { runKubernetesMesh } from "./kubernetes/mesh/mesh.ts";
import { runServiceSyncTest } from "./kubernetes/services/services.ts";
import { PROXY_SUITE_NAMES, runProxyConformance } from "./relay.ts";

interface ConformanceRun {
  readonly name: string;
  readonly run: (say: (line: string) => void) => Promise<RunOutcome>;
}

const RUNS: readonly ConformanceRun[] = [
  ...PROXY_SUITE_NAMES.map((name) => ({
    name,
    run: (say: (line: string) => void) => runProxyConformance(name, say),
  })),
  { name: "kubernetes", run: runKubernetesMesh },
  { name: "differential", run: (say) => runDifferential(undefined, say) },
  { name: "gateway-conformance", run: (say) => runGatewayConformance(undefined, say) },
  { name: "gateway-api", run: runGatewayApiTest },
  { name: "kubernetes-services", run: runServiceSyncTest },
];

function say(line: string): void {
  process.stderr.write(`${line}\n`);
}

/** Runs one suite. An exception counts as a failure, so that the remaining suites still run. */
async function passes({ name, run }: ConformanceRun): Promise<boolean> {
  try {
    const { result, shortfalls } = await run(say);
    for (const shortfall of shortfalls) say(`fell short: ${shortfall}`);
    const verdict = shortfalls.length === 0 ? "ok" : "failed";
    process.stdout.write(`${name}: ${verdict} ${JSON.stringify(result.figures)}\n`);
    return shortfalls.length === 0;
  } catch (error) {
    say(error instanceof Error ? error.message : String(error));
    process.stdout.write(`${name}: failed to run\n`);
    return false;
  }
}

async function main(): Promise<number> {
  const { positionals } = parseArgs({ allowPositionals: true });
  const names = RUNS.map(({ name }) => name);
  const unknown = positionals.find((name) => !names.includes(name));
  if (unknown !== undefined) {
    say(`no run is named "${unknown}"\nusage: npm run test:conformance [-- ${names.join("|")}...]`);
    return 2;
  }
  const wanted = RUNS.filter(({ name }) => positionals.length === 0 || positionals.includes(name));
  let passed = 0;
  for (const run of wanted) if (await passes(run)) passed++;
  process.stdout.write(`${passed} passed, ${wanted.length - passed} failed\n`);
  return passed === wanted.length ? 0 : 1;
}

// Call `exit`, so that its listeners stop the child processes.
for (const signal of ["SIGINT", "SIGTERM"] as const) process.once(signal, () => process.exit(130));

process.exit(await main());
