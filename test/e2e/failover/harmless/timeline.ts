/** Runs one harmless scenario, and compares the failures through Weir with those of direct requests. */
import { setTimeout as delay } from "node:timers/promises";
import { seededRandom } from "../../../support/determinism/seeded-random.ts";
import { waitUntil } from "../../../support/harness/wait-until.ts";
import type { Stage } from "../../harness/stage.ts";
import type { ServiceClient } from "../callers.ts";
import { between, type DisturbedService } from "./condition.ts";
import { describeHarmlessScenario, type HarmlessScenario } from "./scenarios.ts";

/** A round has one disturbance, and then enough time for a wrong move to fail requests. */
const ROUND_MS = 15_000;

/** Weir does harm if its additional failures exceed both limits. */
const TOLERATED = { share: 0.01, requests: 2 };

/** If the baseline succeeds this close to its timeout, any proxy's latency can fail the request, so it is not counted. */
const CLOSE_CALL_MS = 500;

export type StartedHarmlessScenario = HarmlessScenario & DisturbedService;

export async function startHarmlessScenario(
  stage: Stage,
  scenario: HarmlessScenario,
): Promise<StartedHarmlessScenario> {
  const { condition, service, protocol, seed } = scenario;
  return {
    ...scenario,
    ...(await condition.start({ stage, service, protocol, random: seededRandom(seed) })),
  };
}

/** @returns a description of the harm, or an empty list */
export async function runHarmlessScenario(
  stage: Stage,
  scenario: StartedHarmlessScenario,
  weir: ServiceClient,
  rounds: number,
): Promise<string[]> {
  const { patienceMs } = scenario.condition;
  const senders = [scenario.loadThrough(weir), scenario.baseline];
  const sendBoth = () =>
    Promise.all(
      senders.map(async (send) => {
        const deadlineMs = performance.now() + patienceMs;
        const name = await send(patienceMs);
        return {
          name,
          isCloseCall: name !== undefined && deadlineMs - performance.now() < CLOSE_CALL_MS,
        };
      }),
    );
  await waitUntil(`both loads reach the primary of ${scenario.service}`, async () =>
    (await sendBoth()).every(({ name }) => name === "primary"),
  );
  const load = stage.load({ everyMs: 1_000 / scenario.perSecond }, sendBoth);
  const random = seededRandom(scenario.seed);
  try {
    for (let round = 0; round < rounds; round++) {
      // The offset keeps the volleys of all scenarios from overloading an agent together.
      const disturbed = delay(between(random, 1_000, 4_000)).then(() => scenario.disturb(weir));
      await Promise.all([disturbed, delay(ROUND_MS)]);
    }
  } finally {
    void load.stop();
  }
  const pairs = (await load.finish()).filter(([, direct]) => !direct?.isCloseCall);
  const [own = 0, baseline = 0] = senders.map(
    (_, i) => pairs.filter((pair) => pair[i]?.name === undefined).length,
  );
  const line = `${describeHarmlessScenario(scenario)}: of ${pairs.length} requests, ${own} failed through weir and ${baseline} directly`;
  stage.note(line);
  return own - baseline > Math.max(TOLERATED.requests, TOLERATED.share * pairs.length)
    ? [line]
    : [];
}
