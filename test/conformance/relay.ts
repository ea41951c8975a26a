/** Third-party suites for HTTP/2, Connect and gRPC, each with an agent between its client and its server. */
import { startControlPlane } from "../e2e/harness/control-plane.ts";
import { buildRunOutcome, type RunOutcome } from "../e2e/harness/scale.ts";
import { Stage } from "../e2e/harness/stage.ts";
import { runConnectClientCases, runConnectCrossVersion, runConnectServerCases } from "./connect.ts";
import { runH2spec } from "./h2spec.ts";
import { runGrpcInterop } from "./interop.ts";
import type { SuiteEnvironment, SuiteResult } from "./suite.ts";

interface Suite {
  /** The suite's name, which is also the prefix of its result counters. */
  readonly name: string;
  readonly parts: Readonly<Record<string, (mesh: SuiteEnvironment) => Promise<SuiteResult>>>;
  readonly maxFailed: number;
}

const SUITES: readonly Suite[] = [
  // Five cases may fail, because h2spec tests RFC 7540, and RFC 9113 has dropped some of those rules.
  { name: "h2spec", parts: { h2spec: runH2spec }, maxFailed: 5 },
  {
    name: "connect",
    parts: {
      "connect-server": runConnectServerCases,
      "connect-client": runConnectClientCases,
      "connect-crossed": runConnectCrossVersion,
    },
    maxFailed: 0,
  },
  { name: "interop", parts: { interop: runGrpcInterop }, maxFailed: 0 },
];

export const PROXY_SUITE_NAMES: readonly string[] = SUITES.map(({ name }) => name);

/** The maximum printed length of a failure message. The logs have the full text. */
const MESSAGE_CHARACTERS = 600;

/** Runs the suites, and passes each failure to `say`. @param only a suite or a part of one; `undefined` for all */
export async function runProxyConformance(
  only: string | undefined,
  say: (line: string) => void,
): Promise<RunOutcome> {
  const suites = select(only);
  return await Stage.run(say, async (stage) => {
    stage.note("the first run builds the suites with Go, which takes some minutes");
    const mesh = { stage, plane: await startControlPlane(stage, { settleAfter: "0s" }) };
    const figures: Record<string, number> = {};
    const shortfalls: string[] = [];
    for (const suite of suites) {
      const { total, failed } = await runSuite(mesh, suite, say);
      figures[`${suite.name}_total`] = total;
      figures[`${suite.name}_passed`] = total - failed;
      figures[`${suite.name}_failed`] = failed;
      if (failed > suite.maxFailed)
        shortfalls.push(`${suite.name}: ${failed} of ${total} cases failed`);
    }
    return buildRunOutcome("conformance", figures, shortfalls);
  });
}

function select(only: string | undefined): readonly Suite[] {
  if (only === undefined) return SUITES;
  for (const suite of SUITES) {
    if (suite.name === only) return [suite];
    const part = Object.entries(suite.parts).find(([name]) => name === only);
    if (part !== undefined) return [{ ...suite, parts: Object.fromEntries([part]) }];
  }
  const names = new Set(SUITES.flatMap(({ name, parts }) => [name, ...Object.keys(parts)]));
  throw new Error(`no suite is named "${only}"; --only takes ${[...names].join(", ")}`);
}

async function runSuite(
  mesh: SuiteEnvironment,
  { parts }: Suite,
  say: (line: string) => void,
): Promise<{ total: number; failed: number }> {
  const counts = { total: 0, failed: 0 };
  for (const [part, run] of Object.entries(parts)) {
    const { total, failures } = await run(mesh);
    if (total === 0) throw new Error(`${part} ran no case`);
    for (const { name, message } of failures)
      say(
        `FAILED ${part}: ${name}\n${message.slice(0, MESSAGE_CHARACTERS).replace(/^/gm, "    ")}`,
      );
    mesh.stage.note(`${part}: ${total - failures.length} of ${total} passed`);
    counts.total += total;
    counts.failed += failures.length;
  }
  return counts;
}
