/** Reads the JSON lines of the headline benchmarks from standard input, and prints their chart; see README.md. */
import { readFileSync } from "node:fs";
import type { BenchResult } from "./result.ts";
import { svg, text } from "./svg.ts";

const COLOURS = { Envoy: "#1f7a5a", HAProxy: "#9aa5b1" };

interface Comparison {
  readonly label: string;
  readonly bench: string;
  /** The name of the figure, without the baseline's name at its end. */
  readonly figure: string;
  readonly baselines: readonly (keyof typeof COLOURS)[];
  readonly isLowerBetter?: boolean;
}

const BOTH = ["Envoy", "HAProxy"] as const;

const COMPARISONS: readonly Comparison[] = [
  { label: "HTTP/1.1 throughput at saturation", bench: "proxy", figure: "ratio", baselines: BOTH },
  {
    label: "CPU efficiency at 1,000 requests/s",
    bench: "sidecar",
    figure: "cpu_ratio",
    baselines: BOTH,
  },
  {
    label: "Gateway throughput with TLS and JWT",
    bench: "gateway",
    figure: "ratio",
    baselines: ["Envoy"],
  },
  {
    label: "Speed of serving 5,000 new TLS visitors",
    bench: "overload",
    figure: "crowd_time_ratio",
    baselines: BOTH,
    isLowerBetter: true,
  },
];

const [WIDTH, LEFT, LONGEST_BAR, TOP, LINE, GAP] = [760, 270, 370, 44, 18, 14];

const results: (BenchResult & { readonly name: string })[] = readFileSync(0, "utf8")
  .split("\n")
  .filter((line) => line.startsWith("{"))
  .map((line) => JSON.parse(line));

function ratioOf({ bench, figure, isLowerBetter }: Comparison, baseline: string): number {
  const key = `${figure}_${baseline.toLowerCase()}`;
  const value = Number(results.findLast(({ name }) => name === bench)?.figures[key]);
  if (!(value > 0))
    throw new Error(`the input has no ${key}; add the output of: npm run bench -- ${bench} --json`);
  return isLowerBetter ? 1 / value : value;
}

const ratios = COMPARISONS.flatMap((one) => one.baselines.map((name) => ratioOf(one, name)));
const scale = Math.floor(LONGEST_BAR / Math.max(1, ...ratios));
const parts = [
  text(
    8,
    22,
    "Weir relative to Envoy and HAProxy, with one worker each. Longer is better.",
    "bold",
  ),
];
let y = TOP;
for (const comparison of COMPARISONS) {
  parts.push(text(8, y + (comparison.baselines.length * LINE) / 2 + 3, comparison.label));
  for (const name of comparison.baselines) {
    const ratio = ratioOf(comparison, name);
    const width = Math.round(ratio * scale);
    parts.push(
      `<rect x="${LEFT}" y="${y}" width="${width}" height="${LINE - 3}" fill="${COLOURS[name]}"/>`,
      text(LEFT + Math.max(width, scale) + 6, y + 12, `${ratio.toFixed(2)} × ${name}`),
    );
    y += LINE;
  }
  y += GAP;
}
parts.push(
  `<path d="M${LEFT + scale} ${TOP - 8}V${y - 8}" stroke="#222"/>`,
  text(LEFT + scale - 16, y + 6, "equal"),
);
process.stdout.write(svg(WIDTH, y + 16, parts));
