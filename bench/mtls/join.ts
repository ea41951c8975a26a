/** Measures the time that a fleet needs to join, alone or beside another commit; see README.md. */
import { checkoutOf, runBenchIn } from "../checkout.ts";
import { round } from "../median.ts";
import { pathOf } from "../processes.ts";
import type { BenchResult } from "../result.ts";

/** Each commit runs its own clients, because they do about half of the work. */
const WORKLOAD = ["mtls", "--only", "certificates"];

interface JoinOptions {
  readonly beside: string | undefined;
  readonly say: (line: string) => void;
}

export function joinFleet({ beside, say }: JoinOptions): BenchResult {
  const measure = (name: string, checkout: string): BenchResult["figures"] => {
    const { figures } = runBenchIn(checkout, WORKLOAD);
    say(`${name}: ${JSON.stringify(figures)}`);
    return figures;
  };
  const former = beside && measure(beside, checkoutOf(beside));
  const own = measure("this build", pathOf(".."));
  if (!former) return { figures: own, peers: {} };
  const ratio = (figure: string): number => round(Number(own[figure]) / Number(former[figure]));
  return {
    figures: {
      ...own,
      join_ratio_former: ratio("seconds_1000_certificates"),
      renewal_ratio_former: ratio("seconds_1000_renewals"),
    },
    peers: Object.fromEntries(
      Object.entries(former).map(([figure, value]) => [`former_${figure}`, value]),
    ),
  };
}
