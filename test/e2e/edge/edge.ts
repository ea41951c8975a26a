/** `npm run e2e -- edge`: tests internet-facing gateways. Needs Pebble, HAProxy, NATS and Chromium. */
import { buildRunOutcome, type RunOutcome } from "../harness/scale.ts";
import { Stage } from "../harness/stage.ts";
import { checkCertificates } from "./certificate-checks.ts";
import { checkGatewayAccess } from "./entry-checks.ts";
import { checkAcmeCrashes, checkPebbleOrders } from "./order-checks.ts";

interface PartResult {
  readonly checks: number;
  readonly wrong: readonly string[];
  readonly requests?: number;
  readonly failures?: readonly string[];
}

const PARTS: Readonly<Record<string, (stage: Stage) => Promise<PartResult>>> = {
  entry: checkGatewayAccess,
  pebble: checkPebbleOrders,
  crashes: checkAcmeCrashes,
  certificates: checkCertificates,
};

/** Runs all parts, or the part that `only` names. */
export function runEdgeTest(
  only: string | undefined,
  say: (line: string) => void,
): Promise<RunOutcome> {
  const parts = Object.entries(PARTS).filter(([name]) => name === (only ?? name));
  if (parts.length === 0) throw new Error(`--only takes one of ${Object.keys(PARTS).join(", ")}`);
  return Stage.run(say, async (stage) => {
    const results: PartResult[] = [];
    for (const [, part] of parts) results.push(await part(stage));
    const sumOf = (field: "checks" | "requests"): number =>
      results.reduce((sum, result) => sum + (result[field] ?? 0), 0);
    const wrong = results.flatMap((result) => result.wrong);
    const failures = results.flatMap((result) => result.failures ?? []);
    const figures = {
      checks: sumOf("checks"),
      wrong: wrong.length,
      requests: sumOf("requests"),
      failed: failures.length,
    };
    return buildRunOutcome("edge", figures, [...wrong, ...failures.slice(0, 10)]);
  });
}
