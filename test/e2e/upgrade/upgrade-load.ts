import { LoadGenerator } from "../../support/load/load.ts";
import {
  buildRunOutcome,
  checkRequestRate,
  loadFailureLines,
  POST_BODY_BYTES,
  POST_SHARE,
  type RunOutcome,
  type RunScale,
  SERVICE_HOST,
  SLOW_SHARE,
} from "../harness/scale.ts";
import type { Stage } from "../harness/stage.ts";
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
  stage: Stage,
  scale: RunScale,
  agents: readonly UpgradedAgent[],
): (losses: Losses, shortfalls: readonly string[]) => Promise<RunOutcome> {
  const requestsPerSecond = Math.min(scale.requestsPerSecond, MAX_REQUESTS_PER_SECOND);
  const load = new LoadGenerator({
    targets: agents.map(({ id, origin }) => ({ name: id, origin })),
    requestsPerSecond,
    postShare: POST_SHARE,
    slowShare: SLOW_SHARE,
    bodyBytes: POST_BODY_BYTES,
    host: SERVICE_HOST,
  });
  stage.onClose(() => void load.stop());
  return async ({ lost, size }, shortfalls) => {
    const report = await load.finish();
    const { requests, failed } = report;
    return buildRunOutcome("upgrade", { requests, failed, lost: lost.size, checked: size }, [
      ...loadFailureLines(report),
      ...Array.from(lost, ([what, where]) => `lost ${what}: ${where}`),
      ...(scale.isSmall ? [] : checkRequestRate(report, 0.9 * requestsPerSecond)),
      ...shortfalls,
    ]);
  };
}
