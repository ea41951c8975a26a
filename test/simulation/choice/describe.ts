import type { ChoiceVerdict, JudgedSeed } from "./judge.ts";
import { VIOLATIONS } from "./oracle.ts";
import type { RequestRecord } from "./request-record.ts";
import { drawScenario } from "./scenario.ts";

/** The maximum number of seeds printed for each group of violations. */
const MAX_NAMED = 6;

interface Line {
  readonly atMs: number;
  readonly text: string;
}

/** Groups the violations by kind, condition, layout and traffic, and describes the first of each group. */
export function describeViolations(verdicts: readonly ChoiceVerdict[]): string[] {
  return VIOLATIONS.flatMap((kind) => {
    const groups = groupBy(
      verdicts.filter(({ findings }) => findings[kind] !== undefined),
      ({ seed }) => {
        const { condition, layout, traffic } = drawScenario(seed);
        return `${condition}/${layout}/${traffic}`;
      },
    );
    return groups
      .sort(([, a], [, b]) => b.length - a.length)
      .map(([name, group]) => {
        const seeds = group.slice(0, MAX_NAMED).map(({ seed }) => seed);
        return `${group.length} x ${kind} ${name}: ${seeds.join(" ")} (${group[0]?.findings[kind]})`;
      });
  });
}

export function describeRegrets(verdicts: readonly ChoiceVerdict[]): string[] {
  const regrets = verdicts.flatMap(({ seed, regret }) => (regret ? { seed, ...regret } : []));
  return groupBy(regrets, ({ seed }) => drawScenario(seed).condition)
    .map(([condition, group]) => {
      const own = meanOf(group.map((one) => one.own));
      const ofStaying = meanOf(group.map((one) => one.ofStaying));
      return `regret of ${condition}: ${own}, and ${ofStaying} by staying (${group.length} scenarios)`;
    })
    .sort();
}

/** Rounds to three decimal places. */
export function meanOf(values: readonly number[]): number {
  const sum = values.reduce((total, value) => total + value, 0);
  return Math.round((1_000 * sum) / Math.max(1, values.length)) / 1_000;
}

export function describeSeed({ verdict, run, baseline }: JudgedSeed): string[] {
  const scenario = drawScenario(verdict.seed);
  const events: Line[] = [
    { atMs: scenario.fromMs, text: `--- ${scenario.condition} begins` },
    { atMs: scenario.untilMs, text: `--- ${scenario.condition} ends` },
    ...run.log.filter(({ atMs }) => atMs > 0),
    ...describeSeconds(run.records, baseline.records),
  ];
  const { findings, ambiguousClasses, excused } = verdict;
  const ambiguous = ambiguousClasses.join(", ") || undefined;
  return [
    Object.entries(scenario)
      .map(([name, value]) => `${name}=${value}`)
      .join(" "),
    "Requests by second of arrival. * marks odd requests, ~ those that need no database, and + new pooled connections. Similar seconds are omitted.",
    ...events
      .sort((a, b) => a.atMs - b.atMs)
      .map(({ atMs, text }) => `${(atMs / 1_000).toFixed(1).padStart(7)} ${text}`),
    ...Object.entries({ ...findings, ambiguous, excused }).flatMap(([kind, text]) =>
      text === undefined ? [] : `${kind}: ${text}`,
    ),
  ];
}

function describeSeconds(
  records: readonly RequestRecord[],
  baseline: readonly RequestRecord[],
): Line[] {
  const secondOf = ({ arrival }: RequestRecord): string => String(Math.floor(arrival.atMs / 1_000));
  const expected = new Map(groupBy(baseline, secondOf));
  const isPooled = records.some(({ trip, arrival }) => trip.beganAtMs < arrival.atMs);
  const summarize = (some: readonly RequestRecord[]): string =>
    groupBy(some, (record) => describeRequest(record, isPooled))
      .sort(([a], [b]) => a.localeCompare(b))
      .map(([text, { length }]) => (length === 1 ? text : `${length}x ${text}`))
      .join(", ");
  let former = "";
  return groupBy(records, secondOf).flatMap(([second, some]) => {
    const [own, other] = [summarize(some), summarize(expected.get(second) ?? [])];
    const text = own === other ? own : `${own}  | baseline: ${other}`;
    const shape = text.replace(/\d+x /g, "");
    if (shape === former && some.every(({ result }) => result === "ok")) return [];
    former = shape;
    return { atMs: some[0]?.arrival.atMs ?? 0, text };
  });
}

function describeRequest({ arrival, trip, result }: RequestRecord, isPooled: boolean): string {
  const way = trip.places.filter((place, i) => place !== trip.places[i - 1]).map(({ id }) => id);
  const marks =
    (arrival.isOdd ? "*" : "") +
    (arrival.isSide ? "~" : "") +
    (isPooled && trip.beganAtMs === arrival.atMs ? "+" : "");
  const outcome = result === "ok" ? "ok" : `${arrival.isWrite ? "write" : "read"}:${result}`;
  return `${marks}${way.join(">") || "nowhere"} ${outcome}`;
}

function groupBy<Item>(items: readonly Item[], keyOf: (item: Item) => string): [string, Item[]][] {
  const groups = new Map<string, Item[]>();
  for (const item of items) {
    const key = keyOf(item);
    groups.getOrInsert(key, []).push(item);
  }
  return [...groups];
}
