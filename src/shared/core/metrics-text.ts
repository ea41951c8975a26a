/** Prometheus' text format. Source: prometheus.io/docs/instrumenting/exposition_formats, 0.0.4. */

export const METRICS_CONTENT_TYPE = "text/plain; version=0.0.4; charset=utf-8";

export type MetricLabels = Readonly<Record<string, string>>;

export interface MetricSample {
  readonly labels?: MetricLabels;
  readonly value: number;
}

/** The series that differ only in the value of one more label. */
export interface SplitSample<Part extends string> {
  readonly labels?: MetricLabels;
  readonly counts: Readonly<Record<Part, number>>;
}

export interface HistogramSample {
  readonly labels?: MetricLabels;
  /** The count per bucket, not cumulative. Has one more entry than there are bounds. */
  readonly counts: ArrayLike<number>;
  readonly sum: number;
}

/** What distinguishes a line from the other lines of its row. */
interface MetricLine {
  /** The lines of a histogram add a suffix to the family's name. */
  readonly suffix: string;
  /** As between the braces of the line. */
  readonly label: string;
}

/** Lines with common labels, such as one histogram. Their values were read at one moment, so they agree. */
export interface MetricRow {
  /** As between the braces of a line. The text has no line break. */
  readonly labels: string;
  /** One value for each of the family's `lines`. */
  readonly values: ArrayLike<number>;
}

export interface MetricDescription {
  readonly name: string;
  readonly help: string;
  readonly type: "counter" | "gauge" | "histogram";
  readonly lines: readonly MetricLine[];
}

export interface MetricFamily extends MetricDescription {
  /** Can be read only once. Each row is made when it is read, so a large page is never in memory as a whole. */
  readonly rows: Iterable<MetricRow>;
}

const ONE_LINE: readonly MetricLine[] = [{ suffix: "", label: "" }];

/**
 * Describes the families of a page. Pass a long list of samples as an iterator, which is read while the page is sent.
 * Iterate over a copy of a collection that may change meanwhile, because an entry that is added again would repeat a series.
 */
export class MetricsBuilder {
  readonly families: MetricFamily[] = [];

  counter(name: string, help: string, samples: Iterable<MetricSample>): void {
    this.#add({ name, help, type: "counter", lines: ONE_LINE }, samples, ({ value }) => [value]);
  }

  gauge(name: string, help: string, samples: Iterable<MetricSample>): void {
    this.#add({ name, help, type: "gauge", lines: ONE_LINE }, samples, ({ value }) => [value]);
  }

  /** Adds a counter whose samples each have a series for all `parts`, which are the values of `label`. */
  counterBy<Part extends string>(
    name: string,
    help: string,
    label: string,
    parts: readonly Part[],
    samples: Iterable<SplitSample<NoInfer<Part>>>,
  ): void {
    const lines = parts.map((part) => ({ suffix: "", label: formatLabels({ [label]: part }) }));
    this.#add({ name, help, type: "counter", lines }, samples, ({ counts }) =>
      parts.map((part) => counts[part]),
    );
  }

  /** @param bounds upper bounds in the metric's unit, ascending, without infinity. */
  histogram(
    name: string,
    help: string,
    bounds: readonly number[],
    samples: Iterable<HistogramSample>,
  ): void {
    const lines = [
      ...[...bounds.map(boundText), "+Inf"].map((le) => ({
        suffix: "_bucket",
        label: formatLabels({ le }),
      })),
      { suffix: "_sum", label: "" },
      { suffix: "_count", label: "" },
    ];
    this.#add({ name, help, type: "histogram", lines }, samples, ({ counts, sum }) => {
      const values: number[] = [];
      let total = 0;
      for (let i = 0; i <= bounds.length; i++) {
        total += counts[i] ?? 0;
        values.push(total);
      }
      values.push(sum, total);
      return values;
    });
  }

  #add<Sample extends { readonly labels?: MetricLabels }>(
    description: MetricDescription,
    samples: Iterable<Sample>,
    valuesOf: (sample: Sample) => readonly number[],
  ): void {
    const rows = Iterator.from(samples).map((sample) => ({
      labels: formatLabels(sample.labels),
      values: valuesOf(sample),
    }));
    this.families.push({ ...description, rows });
  }
}

/** Yields a page row by row. Families with the same name are written as one, so their rows must have different labels. */
export function* formatMetrics(families: readonly MetricFamily[]): Generator<string> {
  for (const parts of Map.groupBy(families, ({ name }) => name).values()) {
    const [{ name, help, type, lines }] = parts as [MetricFamily];
    yield `# HELP ${name} ${help}\n# TYPE ${name} ${type}\n`;
    const formatRow = rowFormatter(name, lines);
    for (const { rows } of parts) for (const row of rows) yield formatRow(row);
  }
}

function rowFormatter(name: string, lines: readonly MetricLine[]): (row: MetricRow) => string {
  const frames = lines.map(({ suffix, label }) => ({
    alone: label === "" ? `${name}${suffix} ` : `${name}${suffix}{${label}} `,
    beforeLabels: `${name}${suffix}{`,
    afterLabels: label === "" ? "} " : `,${label}} `,
  }));
  return ({ labels, values }) => {
    let text = "";
    let i = 0;
    for (const { alone, beforeLabels, afterLabels } of frames)
      text += `${labels === "" ? alone : beforeLabels + labels + afterLabels}${values[i++]}\n`;
    return text;
  };
}

/** Adds labels to every series of a family, before the series' own. */
export function withLabels(family: MetricFamily, labels: MetricLabels): MetricFamily {
  const first = formatLabels(labels);
  const rows = Iterator.from(family.rows).map(({ labels: own, values }) => ({
    labels: joinLabels(first, own),
    values,
  }));
  return { ...family, rows };
}

function formatLabels(labels: MetricLabels = {}): string {
  let text = "";
  for (const key in labels) text = joinLabels(text, `${key}="${escaped(labels[key] ?? "")}"`);
  return text;
}

function joinLabels(first: string, second: string): string {
  return first === "" || second === "" ? first + second : `${first},${second}`;
}

/** Formats a bucket bound, writing `1` as `1.0`. Prometheus 3 normalises bounds this way, but older versions do not. */
function boundText(bound: number): string {
  return Number.isInteger(bound) ? `${bound}.0` : String(bound);
}

function escaped(text: string): string {
  // Almost no value needs escaping, and one search costs less than three replacements.
  if (!/[\\\n"]/.test(text)) return text;
  return text.replace(/\\/g, "\\\\").replace(/\n/g, "\\n").replace(/"/g, '\\"');
}
