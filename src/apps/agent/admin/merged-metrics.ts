/** The gauges that are parts of a whole. Of the others, the primary's value stands for the agent. */
const SUMMED_GAUGES = /^(weir_agent_in_flight|process_resident_memory_bytes)\b/;

/** A worker that leaves an endpoint out, or is short of files, matters as much as the primary. */
const LARGEST_GAUGES = /^(weir_agent_ejected_endpoints|process_open_fds)\b/;

interface Family {
  readonly head: string;
  isGauge: boolean;
  readonly values: Map<string, number>;
}

/**
 * The metrics of several processes as those of one, in the text format of Prometheus.
 * @param texts the primary's first
 * @param ended the last metrics of workers that have ended: their counts stay, so that no counter falls
 */
export function mergedMetrics(texts: readonly string[], ended: readonly string[] = []): string {
  const families = new Map<string, Family>();
  for (const [index, text] of [...texts, ...ended].entries()) {
    for (const { head, isGauge, values } of familiesIn(text)) {
      const family = families.get(head) ?? { head, isGauge, values: new Map() };
      families.set(head, family);
      for (const [series, value] of values) {
        const known = family.values.get(series);
        const isGone = index >= texts.length && (isGauge || known === undefined);
        if (!isGone) family.values.set(series, combined(series, isGauge, known, value));
      }
    }
  }
  const lines = [...families.values()].flatMap(({ head, values }) => [
    head,
    ...Array.from(values, ([series, value]) => `${series} ${value}`),
  ]);
  return `${lines.join("\n")}\n`;
}

function combined(
  series: string,
  isGauge: boolean,
  known: number | undefined,
  value: number,
): number {
  if (known === undefined) return value;
  if (!isGauge || SUMMED_GAUGES.test(series)) return known + value;
  return LARGEST_GAUGES.test(series) ? Math.max(known, value) : known;
}

/** Reads what `MetricsText` writes. */
function familiesIn(text: string): Family[] {
  return text
    .split(/^(?=# HELP )/m)
    .filter((part) => part !== "")
    .map((part) => {
      const [help = "", type = "", ...lines] = part.trimEnd().split("\n");
      const samples = lines.map((line) => {
        const at = line.lastIndexOf(" ");
        return [line.slice(0, at), Number(line.slice(at + 1))] as const;
      });
      return {
        head: `${help}\n${type}`,
        isGauge: type.endsWith(" gauge"),
        values: new Map(samples),
      };
    });
}
