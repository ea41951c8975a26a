/**
 * Compares Weir's request success rate with Envoy's and HAProxy's under instance failures and request bursts, and with that
 * of direct requests under harmless conditions.
 */
import { waitUntil } from "../../support/harness/wait-until.ts";
import { FaultableInstance } from "../../support/proxy/faultable-instance.ts";
import { buildRunOutcome, type RunOutcome, type RunScale } from "../harness/scale.ts";
import { Stage } from "../harness/stage.ts";
import { prepareBursts, type RequestBurst } from "./bursts.ts";
import { type ServiceClient, type ServiceUnderTest, startCallers } from "./callers.ts";
import { describeHarmlessScenario, generateHarmlessScenarios } from "./harmless/scenarios.ts";
import {
  runHarmlessScenario,
  type StartedHarmlessScenario,
  startHarmlessScenario,
} from "./harmless/timeline.ts";
import { COMPARED_PROXIES, type ComparedProxy, startComparedProxy } from "./peers.ts";
import {
  describeScenario,
  type FailoverScenario,
  generateScenarios,
  INSTANCE_LAYOUTS,
  PROTOCOLS_BY_CALLER,
} from "./scenarios.ts";
import { type FailoverTiming, runFailoverScenario } from "./timeline.ts";

const MIN_SUCCESS_PERCENT = 95;
const MAX_POINTS_WORSE = 2;

const PER_SECOND = { weir: 40, peer: 10 };

/** The maximum number of concurrent scenarios. More would overload two cores. */
const MAX_AT_ONCE = 16;

const FULL: FailoverTiming = { settleMs: 10_000, measureMs: 10_000 };

/** Weir may need 8 s of evidence to leave a primary. The small run adds a margin for busy machines. */
const SMALL: FailoverTiming = { settleMs: 11_000, measureMs: 4_000 };

const HARMLESS_ROUNDS = { small: 1, full: 3 };

type Ways = ReadonlyMap<"weir" | ComparedProxy, ReadonlyMap<string, ServiceClient>>;

type StartedScenario = FailoverScenario & { readonly instances: readonly FaultableInstance[] };

interface Verdict {
  readonly wrong: readonly string[];
  readonly worse: readonly string[];
}

export function runFailoverTest(
  { isSmall, nemesis, only }: RunScale,
  say: (line: string) => void,
): Promise<RunOutcome> {
  return Stage.run(say, async (stage) => {
    const drawn = generateScenarios(nemesis.seed);
    const chosen = isSmall ? drawn.slice(0, Object.keys(PROTOCOLS_BY_CALLER).length) : drawn;
    const scenarios = await Promise.all(chosen.map((one) => withInstances(one)));
    const bursts = await prepareBursts(isSmall);
    const isWanted = (text: string): boolean => text.includes(only ?? "");
    const waiting = scenarios.filter((one) => isWanted(describeScenario(one)));
    const wantedBursts = bursts.filter(({ service }) => isWanted(`burst ${service}`));
    const harmless = await Promise.all(
      generateHarmlessScenarios(nemesis.seed, isSmall)
        .filter((one) => isWanted(describeHarmlessScenario(one)))
        .map((one) => startHarmlessScenario(stage, one)),
    );
    const peers = isSmall || waiting.length + wantedBursts.length === 0 ? [] : COMPARED_PROXIES;
    const ways = await startWays(stage, scenarios, bursts, harmless, peers);
    const figures = {
      scenarios: waiting.length,
      bursts: wantedBursts.length,
      harmless: harmless.length,
    };
    const judgingHarm = judgeHarm(
      stage,
      harmless,
      ways,
      HARMLESS_ROUNDS[isSmall ? "small" : "full"],
    );
    // At full scale, both parts together would overload two cores.
    if (!isSmall) await judgingHarm;
    const percents: Record<string, number[]> = {};
    const verdicts: Verdict[] = [];
    const playing = Array.from({ length: MAX_AT_ONCE }, async () => {
      for (let one = waiting.shift(); one !== undefined; one = waiting.shift())
        verdicts.push(await judge(stage, one, ways, isSmall ? SMALL : FULL, percents));
    });
    const [harmed] = await Promise.all([judgingHarm, ...playing]);
    for (const burst of wantedBursts) verdicts.push(await judgeBurst(stage, burst, ways));
    return resultOf(figures, verdicts, harmed, percents);
  });
}

async function withInstances(scenario: FailoverScenario): Promise<StartedScenario> {
  const { service, protocol } = scenario;
  const { primaries, backups, fallbacks } = INSTANCE_LAYOUTS[scenario.layout];
  const group = (count: number, role: "primary" | "backup" | "fallback", of = service) =>
    Array.from({ length: count }, (_, i) =>
      FaultableInstance.start({ service: of, protocol, name: `${role}-${i}`, role }),
    );
  const instances = await Promise.all([
    ...group(primaries, "primary"),
    ...group(backups, "backup"),
    // TCP fallbacks belong to the same service, because a Route cannot send TCP connections to another service.
    ...group(fallbacks, "fallback", protocol === "tcp" ? service : `${service}-fallback`),
  ]);
  return { ...scenario, instances };
}

async function startWays(
  stage: Stage,
  scenarios: readonly ServiceUnderTest[],
  bursts: readonly RequestBurst[],
  harmless: readonly ServiceUnderTest[],
  peers: readonly ComparedProxy[],
): Promise<Ways> {
  const all = [...scenarios, ...bursts];
  const ways = new Map<"weir" | ComparedProxy, ReadonlyMap<string, ServiceClient>>();
  ways.set("weir", await startCallers(stage, [...all, ...harmless]));
  for (const peer of peers)
    ways.set(peer, await startComparedProxy(stage, peer, peer === "haproxy" ? all : scenarios));
  const checks = all.flatMap(({ service }) =>
    waysTo(service, ways).map(({ name, way: { send } }) =>
      waitUntil(`${name} reaches ${service}`, () => send(10_000), { intervalMs: 200 }),
    ),
  );
  await Promise.all(checks);
  stage.note("all callers reach their services");
  return ways;
}

function waysTo(service: string, ways: Ways) {
  return [...ways].flatMap(([name, byService]) => {
    const way = byService.get(service);
    return way === undefined ? [] : [{ name, way }];
  });
}

async function judge(
  stage: Stage,
  scenario: StartedScenario,
  ways: Ways,
  timing: FailoverTiming,
  all: Record<string, number[]>,
): Promise<Verdict> {
  const named = waysTo(scenario.service, ways);
  const senders = named.map(({ name, way: { send } }) => ({
    send,
    perSecond: name === "weir" ? PER_SECOND.weir : PER_SECOND.peer,
  }));
  const { successPercents, hasReturned } = await runFailoverScenario(
    scenario,
    scenario.instances,
    senders,
    timing,
  );
  const [own = 0] = successPercents;
  const texts = named.map(({ name }, i) => {
    const percent = successPercents[i] ?? 0;
    all[name] = [...(all[name] ?? []), percent];
    return `${name} ${percent.toFixed(1)} %`;
  });
  const line = `${describeScenario(scenario)}: ${texts.join(", ")}${hasReturned ? "" : "; the traffic did not return"}`;
  stage.note(line);
  return {
    wrong: own >= MIN_SUCCESS_PERCENT && hasReturned ? [] : [line],
    worse: own >= Math.max(...successPercents) - MAX_POINTS_WORSE ? [] : [line],
  };
}

async function judgeBurst(stage: Stage, burst: RequestBurst, ways: Ways): Promise<Verdict> {
  const counts = new Map<string, number>();
  for (const { name, way } of waysTo(burst.service, ways)) counts.set(name, await burst.run(way));
  const own = counts.get("weir") ?? 0;
  const texts = Array.from(counts, ([name, count]) => `${name} served ${count}`);
  const line = `burst ${burst.service} of ${burst.count}: ${texts.join(", ")}`;
  stage.note(line);
  return {
    wrong: own === burst.count ? [] : [line],
    worse: own >= Math.max(...counts.values()) ? [] : [line],
  };
}

async function judgeHarm(
  stage: Stage,
  scenarios: readonly StartedHarmlessScenario[],
  ways: Ways,
  rounds: number,
): Promise<string[]> {
  const runs = scenarios.flatMap((one) =>
    waysTo(one.service, ways).map(({ way }) => runHarmlessScenario(stage, one, way, rounds)),
  );
  return (await Promise.all(runs)).flat();
}

function resultOf(
  counts: Record<string, number>,
  verdicts: readonly Verdict[],
  harmed: readonly string[],
  { weir = [], ...peers }: Record<string, number[]>,
): RunOutcome {
  const wrong = verdicts.flatMap((verdict) => verdict.wrong);
  const worse = verdicts.flatMap((verdict) => verdict.worse);
  const figures = {
    ...counts,
    wrong: wrong.length,
    worse_than_peers: worse.length,
    harmed: harmed.length,
    lowest_success_percent: Math.round(10 * Math.min(100, ...weir)) / 10,
  };
  const { result, shortfalls } = buildRunOutcome("failover", figures, [
    ...new Set([...wrong, ...worse, ...harmed]),
  ]);
  const below = Object.entries(peers).map(([name, percents]) => [
    `${name}_below_95_percent`,
    percents.filter((percent) => percent < MIN_SUCCESS_PERCENT).length,
  ]);
  return { result: { ...result, peers: Object.fromEntries(below) }, shortfalls };
}
