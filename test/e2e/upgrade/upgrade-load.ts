import { existsSync, readFileSync } from "node:fs";
import { LoadGenerator } from "../../support/load/load.ts";
import type { LoadFailure } from "../../support/load/load-protocol.ts";
import {
  buildRunOutcome,
  checkRequestRate,
  loadFailureLines,
  type RunOutcome,
  type RunScale,
  SLOW_SHARE,
} from "../harness/scale.ts";
import type { UpgradedAgent } from "./upgrade-processes.ts";

/** The request rate limit, because the instances and the checks share this process. */
const MAX_REQUESTS_PER_SECOND = 400;

interface Losses {
  readonly lost: ReadonlyMap<string, string>;
  /** The number of facts, such as registrations, drains and policies, that were checked for loss. */
  readonly size: number;
}

/** Starts a load through the agents. @returns a function that stops the load and builds the run's result */
export function startLoad(
  scale: RunScale,
  agents: readonly UpgradedAgent[],
): (losses: Losses, shortfalls: readonly string[]) => Promise<RunOutcome> {
  const requestsPerSecond = Math.min(scale.requestsPerSecond, MAX_REQUESTS_PER_SECOND);
  const load = new LoadGenerator({ targets: agents, requestsPerSecond, slowShare: SLOW_SHARE });
  return async ({ lost, size }, shortfalls) => {
    const report = await load.finish();
    const resets = kernelResets(report.failures, agents);
    const failures = report.failures.filter((failure) => !resets.includes(failure));
    const [requests, failed] = [report.requests, report.failed - resets.length];
    return buildRunOutcome(
      "upgrade",
      { requests, failed, lost: lost.size, checked: size, kernel_resets: resets.length },
      [
        ...loadFailureLines({ ...report, failures }),
        ...Array.from(lost, ([what, where]) => `lost ${what}: ${where}`),
        ...(scale.isSmall ? [] : checkRequestRate(report, 0.9 * requestsPerSecond)),
        ...shortfalls,
      ],
    );
  };
}

const MIGRATES_CONNECTIONS = "/proc/sys/net/ipv4/tcp_migrate_req";

/**
 * The manual asks for `tcp_migrate_req`, which only root can set. Without it, the kernel resets a connection that
 * arrives just as a listener closes, so each replaced agent may lose one.
 */
function kernelResets(
  failures: readonly LoadFailure[],
  agents: readonly UpgradedAgent[],
): LoadFailure[] {
  if (existsSync(MIGRATES_CONNECTIONS) && readFileSync(MIGRATES_CONNECTIONS, "utf8").trim() === "1")
    return [];
  return agents.flatMap(({ id, stops }) =>
    stops.flatMap(
      ({ fromMs, untilMs }) =>
        failures.find(
          ({ target, error, startMs, endMs }) =>
            target === id &&
            error.startsWith("ECONNRESET") &&
            endMs >= fromMs &&
            startMs <= untilMs,
        ) ?? [],
    ),
  );
}
