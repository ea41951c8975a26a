/** Combines each harmless condition with callers, balancing policies and request rates. */
import { POLICY_NAMES } from "../../../../src/balancing/core/policy.ts";
import { seededRandom } from "../../../support/determinism/seeded-random.ts";
import type { ServiceUnderTest } from "../callers.ts";
import { BACKLOG_CONDITION } from "./backlog.ts";
import { between, type HarmlessCondition } from "./condition.ts";
import { REDIS_CONDITIONS } from "./redis.ts";
import { SHOP_CONDITIONS } from "./shop.ts";

const CONDITIONS = [...SHOP_CONDITIONS, ...REDIS_CONDITIONS, BACKLOG_CONDITION];

const CALLERS_PER_CONDITION = 3;

export interface HarmlessScenario extends Omit<ServiceUnderTest, "instances"> {
  readonly condition: HarmlessCondition;
  readonly perSecond: number;
  /** Each scenario has its own seed, so that it draws the same disturbances when it runs alone. */
  readonly seed: number;
}

export function generateHarmlessScenarios(seed: number, isSmall: boolean): HarmlessScenario[] {
  const random = seededRandom(seed);
  const cyclic = <T>(values: readonly T[], index: number): T => values[index % values.length] as T;
  const conditions = isSmall
    ? CONDITIONS.filter(({ isInSmallRun }) => isInSmallRun)
    : CONDITIONS.flatMap((one) => Array.from({ length: CALLERS_PER_CONDITION }, () => one));
  // Callers take turns, so that every seed covers all of them.
  const firstCaller = between(random, 0, 1_000);
  return conditions.map((condition, i) => {
    const [caller, protocol] = cyclic(condition.callers, firstCaller + i);
    const policy = cyclic(POLICY_NAMES, between(random, 1, POLICY_NAMES.length));
    return {
      service: `h${i}`,
      condition,
      caller,
      protocol,
      policy,
      perSecond: between(random, 3, 10),
      seed: between(random, 1, 2 ** 30),
    };
  });
}

export function describeHarmlessScenario(scenario: HarmlessScenario): string {
  const { service, condition, policy, perSecond, caller, protocol } = scenario;
  return `harmless ${service} (${condition.name}, ${policy}, ${perSecond}/s, ${caller} with ${protocol})`;
}
