import {
  type MetricFamily,
  type MetricSeries,
  seriesId,
} from "../../../shared/core/metrics-text.ts";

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

type Metrics = readonly MetricFamily[];

/**
 * Combines the metrics of several proxies into one set of metric families.
 * @param sources the metrics of each running process, starting with the primary
 * @param ended the last metrics of workers that have exited. Their counts remain, so that no counter decreases.
 */
export function mergeMetrics(sources: readonly Metrics[], ended: Metrics = []): MetricFamily[] {
  const merged = new Map<string, { family: MetricFamily; byId: Map<string, MetricSeries> }>();
  const add = (family: MetricFamily, addsSeries: boolean): void => {
    const entry = merged.getOrInsertComputed(family.name, () => ({
      family,
      byId: new Map<string, MetricSeries>(),
    }));
    for (const series of family.series) {
      const id = seriesId(series);
      const known = entry.byId.get(id);
      if (known)
        entry.byId.set(id, { ...known, value: combine(family, known.value, series.value) });
      else if (addsSeries) entry.byId.set(id, series);
    }
  };
  for (const family of sources.flat()) add(family, true);
  for (const family of ended) if (family.type !== "gauge") add(family, false);
  return Array.from(merged.values(), ({ family, byId }) => ({
    ...family,
    series: [...byId.values()],
  }));
}

function combine({ name, type }: MetricFamily, known: number, value: number): number {
  if (type !== "gauge" || SUMMED_GAUGES.has(name)) return known + value;
  return LARGEST_GAUGES.has(name) ? Math.max(known, value) : known;
}
