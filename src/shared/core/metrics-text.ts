/** Prometheus' text format. Source: prometheus.io/docs/instrumenting/exposition_formats, 0.0.4. */

export const METRICS_CONTENT_TYPE = "text/plain; version=0.0.4; charset=utf-8";

export type MetricLabels = Readonly<Record<string, string>>;

export interface MetricSample {
  readonly labels?: MetricLabels;
  readonly value: number;
}

export interface HistogramSample {
  readonly labels?: MetricLabels;
  /** The count per bucket, not cumulative. Has one more entry than there are bounds. */
  readonly counts: ArrayLike<number>;
  readonly sum: number;
}

/** One line of a family. The lines of a histogram add a suffix to the family's name. */
export interface MetricSeries {
  readonly name: string;
  readonly labels: MetricLabels;
  readonly value: number;
}

/** A metric with all its series, as plain data that can be merged, relabelled or sent to another process. */
export interface MetricFamily {
  readonly name: string;
  readonly help: string;
  readonly type: "counter" | "gauge" | "histogram";
  readonly series: readonly MetricSeries[];
}

export class MetricsBuilder {
  readonly families: MetricFamily[] = [];

  counter(name: string, help: string, samples: readonly MetricSample[]): void {
    this.families.push({ name, help, type: "counter", series: seriesOf(name, samples) });
  }

  gauge(name: string, help: string, samples: readonly MetricSample[]): void {
    this.families.push({ name, help, type: "gauge", series: seriesOf(name, samples) });
  }

  /** @param bounds upper bounds in the metric's unit, ascending, without infinity. */
  histogram(
    name: string,
    help: string,
    bounds: readonly number[],
    samples: readonly HistogramSample[],
  ): void {
    const series: MetricSeries[] = [];
    for (const { labels = {}, counts, sum } of samples) {
      let total = 0;
      for (let i = 0; i <= bounds.length; i++) {
        total += counts[i] ?? 0;
        const le = i === bounds.length ? "+Inf" : boundText(bounds[i] ?? 0);
        series.push({ name: `${name}_bucket`, labels: { ...labels, le }, value: total });
      }
      series.push({ name: `${name}_sum`, labels, value: sum });
      series.push({ name: `${name}_count`, labels, value: total });
    }
    this.families.push({ name, help, type: "histogram", series });
  }

  toString(): string {
    return formatMetrics(this.families);
  }
}

export function formatMetrics(families: readonly MetricFamily[]): string {
  let text = "";
  for (const { name, help, type, series } of families) {
    text += `# HELP ${name} ${help}\n# TYPE ${name} ${type}\n`;
    for (const one of series) text += `${seriesId(one)} ${one.value}\n`;
  }
  return text;
}

export function seriesId({ name, labels }: MetricSeries): string {
  const pairs = Object.entries(labels).map(([key, text]) => `${key}="${escaped(text)}"`);
  return pairs.length === 0 ? name : `${name}{${pairs.join(",")}}`;
}

function seriesOf(name: string, samples: readonly MetricSample[]): MetricSeries[] {
  return samples.map(({ labels = {}, value }) => ({ name, labels, value }));
}

/** Formats a bucket bound, writing `1` as `1.0`. Prometheus 3 normalises bounds this way, but older versions do not. */
function boundText(bound: number): string {
  return Number.isInteger(bound) ? `${bound}.0` : String(bound);
}

function escaped(text: string): string {
  return text.replace(/\\/g, "\\\\").replace(/\n/g, "\\n").replace(/"/g, '\\"');
}
