import { LoadGenerator } from "../../support/load/load.ts";
import {
  BODY_BYTES,
  buildRunOutcome,
  failureLines,
  HOST,
  POST_SHARE,
  type Run,
  rateShortfall,
  type Scale,
  SLOW_SHARE,
} from "../harness/scale.ts";
import type { Stage } from "../harness/stage.ts";
import type { UpgradedAgent } from "./upgrade-processes.ts";

/** The request rate limit, because the instances and the checks share this process. */
const MAX_REQUESTS_PER_SECOND = 400;

interface Losses {
  readonly lost: ReadonlyMap<string, string>;
  /** The number of confirmed changes that were checked for loss. */
  readonly size: number;
}

/** Starts a load through the agents. @returns a function that stops the load and builds the run's result */
export function startLoad(
  stage: Stage,
  scale: Scale,
  agents: readonly UpgradedAgent[],
): (losses: Losses, shortfalls: readonly string[]) => Promise<Run> {
  const requestsPerSecond = Math.min(scale.requestsPerSecond, MAX_REQUESTS_PER_SECOND);
  const load = new LoadGenerator({
    targets: agents.map(({ id, origin }) => ({ name: id, origin })),
    requestsPerSecond,
    postShare: POST_SHARE,
    slowShare: SLOW_SHARE,
    bodyBytes: BODY_BYTES,
    host: HOST,
  });
  stage.onClose(() => void load.stop());
  return async ({ lost, size }, shortfalls) => {
    const report = await load.finish();
    const { requests, failed } = report;
    return buildRunOutcome("upgrade", { requests, failed, lost: lost.size, checked: size }, [
      ...failureLines(report),
      ...Array.from(lost, ([what, where]) => `lost ${what}: ${where}`),
      ...(scale.isSmall ? [] : rateShortfall(report, 0.9 * requestsPerSecond)),
      ...shortfalls,
    ]);
  };
}
