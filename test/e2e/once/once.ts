/** Sends payments while the application crashes or closes idle connections, and counts them in the application's ledger. */
import { readFile } from "node:fs/promises";
import { buildRunOutcome, type RunOutcome, type RunScale } from "../harness/scale.ts";
import { Stage } from "../harness/stage.ts";
import { type Client, startClients } from "./clients.ts";
import { CRASH_SCENARIOS, IDLE_SCENARIOS, type Scenario } from "./scenarios.ts";
import { startWays, type Way } from "./ways.ts";

/** The two payments of one scenario. */
interface Trial {
  readonly way: Way;
  readonly client: string;
  readonly scenario: Scenario;
  readonly ids: readonly string[];
  readonly statuses: readonly number[];
}

interface Count extends Trial {
  /** The payments that the application began more than once. */
  readonly repeated: number;
  /** The payments that the application did not book. */
  readonly lost: number;
  readonly faults: readonly string[];
}

export function runOnceTest({ only }: RunScale, say: (line: string) => void): Promise<RunOutcome> {
  return Stage.run(say, async (stage) => {
    const [ways, clients] = [await startWays(stage), await startClients(stage)];
    const chosen = Object.entries(clients).filter(([name]) => name === (only ?? name));
    if (chosen.length === 0) throw new Error(`--only must be one of ${Object.keys(clients)}`);
    const trials: Trial[] = [];
    for (const [name, client] of chosen) {
      stage.note(`${name} sends its payments`);
      // The library's `fetch` stands in for Node's.
      const usable = ways.filter((way) => way.client === undefined || name === "node");
      const run = async (way: Way, scenario: Scenario): Promise<void> => {
        trials.push(await pay(way, name, way.client ?? client, scenario));
      };
      for (const scenario of CRASH_SCENARIOS) {
        await Promise.all(usable.map((way) => run(way, scenario)));
        await Promise.all(usable.map((way) => way.reaches(scenario.service)));
      }
      await Promise.all(usable.flatMap((way) => IDLE_SCENARIOS.map((one) => run(way, one))));
    }
    return judge(await Promise.all(trials.map(count)));
  });
}

async function pay(way: Way, client: string, send: Client, scenario: Scenario): Promise<Trial> {
  const { name, service, fault, pauseMs, bodyBytes } = scenario;
  const ids = [`${client}-${name}-1`, `${client}-${name}-2`];
  const base = way.urlOf(service);
  const urls = [`${base}/${ids[0]}/none`, `${base}/${ids[1]}/${fault}`] as const;
  return { way, client, scenario, ids, statuses: await send({ urls, pauseMs, bodyBytes }) };
}

async function count(trial: Trial): Promise<Count> {
  const { way, ids, statuses, scenario } = trial;
  const lines = (await readFile(way.ledger, "utf8")).split("\n");
  const times = (event: string): number[] =>
    ids.map((id) => lines.filter((line) => line === `${event} ${id}`).length);
  const [begun, booked, crashed] = [times("begun"), times("booked"), times("crashed")];
  const faults = [
    ...(scenario.fault !== "none" && crashed[1] !== 1 ? ["the worker did not crash"] : []),
    ...ids.flatMap((id, at) => {
      const isPaid = statuses[at] === 200;
      if (isPaid && booked[at] === 0) return [`${id} got 200, and was not booked`];
      return !isPaid && crashed[at] === 0 ? [`${id} got ${statuses[at]} without a crash`] : [];
    }),
  ];
  const repeated = begun.filter((one) => one > 1).length;
  return { ...trial, repeated, lost: booked.filter((one) => one === 0).length, faults };
}

function judge(counts: readonly Count[]): RunOutcome {
  const own = counts.filter(({ way }) => way.name !== "nginx");
  const lostWithNginx = ({ client, scenario }: Count): number =>
    counts.find(
      (one) => one.way.name === "nginx" && one.client === client && one.scenario === scenario,
    )?.lost ?? 0;
  const shortfalls = own.flatMap((one) =>
    [
      ...(one.repeated > 0 ? ["a payment was repeated"] : []),
      ...(one.lost > lostWithNginx(one) ? ["more payments were lost than through nginx"] : []),
      ...one.faults,
    ].map((fault) => `${one.way.name}, ${one.client}, ${one.scenario.name}: ${fault}`),
  );
  const sum = (of: (one: Count) => number): number => own.reduce((all, one) => all + of(one), 0);
  const figures = {
    scenarios: own.length,
    repeated: sum(({ repeated }) => repeated),
    lost: sum(({ lost }) => lost),
    lost_with_nginx: sum(lostWithNginx),
  };
  return buildRunOutcome("once", figures, shortfalls);
}
