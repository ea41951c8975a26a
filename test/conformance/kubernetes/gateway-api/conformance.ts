/** `npm run e2e -- gateway-conformance`: runs the Gateway API conformance suite against Weir's Helm chart. */
import { dirname, join } from "node:path";
import { buildRunOutcome, type RunOutcome } from "../../../e2e/harness/scale.ts";
import { Stage } from "../../../e2e/harness/stage.ts";
import { runUntilExit } from "../../suite.ts";
import { runInNamespaces } from "../inside.ts";
import {
  createOperatorCli,
  fetchGatewayApiFiles,
  type GatewayApiFiles,
  installCrds,
  installWeir,
  runGo,
  startKubernetes,
} from "./installation.ts";

const CORE_FEATURES = "Gateway,HTTPRoute,GRPCRoute,ReferenceGrant";

/** The number of tests for the core features in release 1.6.3. Fewer results mean that the suite ended early. */
const CORE_TESTS = 40;

/** The timeout is long because each failing test waits for up to five minutes. */
const SUITE_TIMEOUT_MS = 30 * 60_000;

interface Options extends GatewayApiFiles {
  readonly suite: string;
  readonly only: string | undefined;
}

/** @param only a test's name, or `declared` for all features that the GatewayClass declares. Default: core tests */
export async function runGatewayConformance(
  only: string | undefined,
  say: (line: string) => void,
): Promise<RunOutcome> {
  say("building the suite; the first time takes some minutes");
  const files = await fetchGatewayApiFiles();
  const suite = join(dirname(files.echo), "gateway-conformance");
  await runGo("test", "-c", "-o", suite, ".");
  return runInNamespaces<RunOutcome>(import.meta.url, "scenario", { ...files, suite, only }, say);
}

/** Runs inside the cluster's namespaces. */
export function scenario(options: Options, say: (line: string) => void): Promise<RunOutcome> {
  return Stage.run(say, async (stage) => {
    const cluster = await startKubernetes(stage, options);
    await installCrds(cluster, options);
    // One replica per Gateway, because the suite creates about twenty Gateways.
    await installWeir(cluster, "gatewayApi.replicas=1");
    // Permissive mode, because the suite's backends have no agents.
    await (await createOperatorCli(cluster))(["security", "permissive"]);
    stage.note(`Weir is installed; the suite writes ${join(stage.directory, "suite.log")}`);
    const { only = "" } = options;
    const isOne = only !== "" && only !== "declared";
    const command = [
      ...[
        "env",
        `KUBECONFIG=${cluster.kubeconfig}`,
        options.suite,
        "-test.v",
        "--gateway-class=weir",
      ],
      ...(only === "" ? [`--supported-features=${CORE_FEATURES}`] : []),
      "--cleanup-base-resources=false",
      ...(isOne ? [`--run-test=${only}`] : []),
    ];
    const { exit, output } = await runUntilExit(stage, "suite", command, SUITE_TIMEOUT_MS);
    const results = [...output.matchAll(/^ +--- (PASS|FAIL): TestConformance\/(\w+) /gm)];
    const failures = results.filter(([, result]) => result === "FAIL");
    const shortfalls = failures.map(([, , name]) => `${name} failed`);
    if (results.length < (isOne ? 1 : CORE_TESTS))
      shortfalls.push(`only ${results.length} tests ran`);
    if (exit !== 0) shortfalls.push(`the suite ended with ${exit}`);
    const figures = { passed: results.length - failures.length, failed: failures.length };
    return buildRunOutcome("gateway-conformance", figures, shortfalls);
  });
}
