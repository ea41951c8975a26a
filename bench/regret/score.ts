/** Compares a balancer's lost requests with those of two fixed strategies. It knows nothing of any balancer's rules. */
import {
  type Arrival,
  isDuringFault,
  PATIENCE_MS,
  responseTo,
  type Scenario,
} from "./scenarios.ts";

/** A balancer has harmed a service if it loses more than both of these beyond what the primary alone would. */
const HARM = { requests: 2, share: 0.01 };

/** A balancer has left a service failing if moving is right, and its regret is higher than this. */
const LEFT_FAILING_REGRET = 0.4;

export interface Score {
  /** The lost requests beyond those of the better fixed strategy, as a share of the requests during the fault. */
  readonly regret: number;
  readonly isHarmed: boolean;
  readonly isLeftFailing: boolean;
}

export function lostByStaying(scenario: Scenario): number {
  return lostBy(scenario, () => false);
}

export function scoreOf(scenario: Scenario, lost: number): Score {
  const { arrivals } = scenario;
  const [staying, moving] = [lostByStaying(scenario), lostBy(scenario, isDuringFault)];
  const excess = Math.max(0, lost - Math.min(staying, moving));
  const regret = excess / arrivals.filter(isDuringFault).length;
  return {
    regret,
    isHarmed: lost - staying > Math.max(HARM.requests, HARM.share * arrivals.length),
    isLeftFailing: moving < staying && regret > LEFT_FAILING_REGRET,
  };
}

function lostBy(scenario: Scenario, goesToBackup: (arrival: Arrival) => boolean): number {
  return scenario.arrivals.filter((arrival) => {
    const { status, afterMs } = responseTo(scenario, arrival, goesToBackup(arrival));
    return status !== arrival.operation.status || afterMs > PATIENCE_MS;
  }).length;
}
