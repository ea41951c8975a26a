import type { MetricDescription, MetricRow } from "../../../shared/core/metrics-text.ts";
import { EventLoopPacer } from "../../../shared/timing/in-slices.ts";
import {
  type FamilySnapshot,
  familyOfSnapshot,
  type MetricsSnapshot,
  ROW_COST,
  snapshotOfFamily,
} from "./metrics-snapshot.ts";

/** Gauges whose values are summed over all processes. Other gauges take the value of the first process. */
const SUMMED_GAUGES = new Set([
  "weir_agent_in_flight",
  "weir_agent_connections_open",
  "process_resident_memory_bytes",
]);

/** Gauges that take the maximum of all processes, because an ejection, overload or file shortage in any one matters. */
const LARGEST_GAUGES = new Set([
  "weir_agent_ejected_endpoints",
  "weir_agent_admission_wait_seconds",
  "weir_agent_overloaded",
  "process_open_fds",
]);

/** The values of one family, by the labels of their row. */
type MergedRows = Map<string, number[]>;

export interface MergedMetrics {
  readonly all: MetricsSnapshot;
  /** The sum of the `ended` metrics, without the series that no running process has. */
  readonly ended: MetricsSnapshot;
}

/**
 * Combines the metrics of several processes.
 * @param running the metrics of each running process, starting with the primary
 * @param ended the last metrics of workers that have exited. Their counts remain, so that no counter decreases.
 */
export async function mergeMetrics(
  running: readonly MetricsSnapshot[],
  ended: readonly MetricsSnapshot[],
): Promise<MergedMetrics> {
  const pace = new EventLoopPacer();
  const endedByName = Map.groupBy(
    ended.flat().filter(({ type }) => type !== "gauge"),
    ({ name }) => name,
  );
  const merged: Record<keyof MergedMetrics, FamilySnapshot[]> = { all: [], ended: [] };
  for (const [name, parts] of Map.groupBy(running.flat(), (family) => family.name)) {
    const [{ blocks: _, ...family }] = parts as [FamilySnapshot];
    const all: MergedRows = new Map();
    const ofEnded: MergedRows = new Map();
    await pace.each(rowsOf(parts), (row) => add(family, all, row), ROW_COST);
    const addEnded = (row: MetricRow): void => {
      if (!all.has(row.labels)) return;
      add(family, all, row);
      add(family, ofEnded, row);
    };
    await pace.each(rowsOf(endedByName.get(name) ?? []), addEnded, ROW_COST);
    for (const [key, sums] of [
      ["all", all],
      ["ended", ofEnded],
    ] as const) {
      const rows = sums.entries().map(([labels, values]) => ({ labels, values }));
      merged[key].push(await snapshotOfFamily({ ...family, rows }, pace));
    }
  }
  return merged;
}

function rowsOf(parts: readonly FamilySnapshot[]): Iterable<MetricRow> {
  return parts.values().flatMap((part) => familyOfSnapshot(part).rows);
}

function add(family: MetricDescription, sums: MergedRows, { labels, values }: MetricRow): void {
  const known = sums.get(labels);
  if (known === undefined) sums.set(labels, Array.from(values));
  else for (const [i, value] of known.entries()) known[i] = combine(family, value, values[i] ?? 0);
}

function combine({ name, type }: MetricDescription, known: number, value: number): number {
  if (type !== "gauge" || SUMMED_GAUGES.has(name)) return known + value;
  return LARGEST_GAUGES.has(name) ? Math.max(known, value) : known;
}
