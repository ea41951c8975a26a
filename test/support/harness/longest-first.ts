import { BaseSequencer, type TestSpecification } from "vitest/node";

/** Test files that take many times longer than the average file of their suite. */
const LONGEST = [
  "package-from-checkout.full",
  "upgrade.full",
  "own-nats.full",
  "failing-starts.full",
  "runtimes.full",
  "compat/clients.full",
  "lost-quorum.full",
  "tutorial.full",
  "readme.full",
  "rebalance.full",
  "identity-clients.full",
  "e2e/dashboard/dashboard.full",
  "registry-failover.full",
  "integration/alarms/alarms",
  "integration/cluster/leader",
  "example-agent",
];

/**
 * Starts the slowest test files first. In a fresh clone, vitest knows no durations and sorts by size, and a slow file
 * that starts last leaves the other workers idle for minutes.
 */
export class LongestFirstSequencer extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const isLong = ({ moduleId }: TestSpecification): boolean =>
      LONGEST.some((name) => moduleId.endsWith(`/${name}.test.ts`));
    const sorted = await super.sort(files);
    return [...sorted.filter(isLong), ...sorted.filter((file) => !isLong(file))];
  }
}
