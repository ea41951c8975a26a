/** Reads the JSON lines of the headline benchmarks from standard input, and prints their chart; see README.md. */
import { readFileSync } from "node:fs";
import type { BenchResult } from "./result.ts";
import { svg, text } from "./svg.ts";

const COLOURS = { Envoy: "#1f7a5a", HAProxy: "#9aa5b1" };

interface Comparison {
  readonly label: string;
  readonly bench: string;
  /** The end of the figure's name, after the baseline's name. */
  readonly suffix?: string;
  readonly baselines: readonly (keyof typeof COLOURS)[];
}

const BOTH = ["Envoy", "HAProxy"] as const;

const COMPARISONS: readonly Comparison[] = [
  { label: "HTTP/1.1 at saturation", bench: "proxy", baselines: BOTH },
  { label: "HTTP/2 at saturation", bench: "proxy-h2", baselines: BOTH },
  { label: "HTTP/1.1 at 1,000 requests/s", bench: "sidecar", baselines: BOTH },
  { label: "Gateway with TLS and JWT", bench: "gateway", baselines: ["Envoy"] },
  { label: "PostgreSQL over mutual TLS", bench: "tcp", suffix: "_pgbench", baselines: BOTH },
];

const [WIDTH, LEFT, LONGEST_BAR, TOP, LINE, GAP] = [760, 270, 370, 44, 18, 14];

const results: (BenchResult & { readonly name: string })[] = readFileSync(0, "utf8")
  .split("\n")
  .filter((line) => line.startsWith("{"))
  .map((line) => JSON.parse(line));

function ratioOf({ bench, suffix = "" }: Comparison, baseline: string): number {
  const key = `cpu_ratio_${baseline.toLowerCase()}${suffix}`;
  const value = Number(results.findLast(({ name }) => name === bench)?.figures[key]);
  if (!(value > 0))
    throw new Error(`the input has no ${key}; add the output of: npm run bench -- ${bench} --json`);
  return value;
}

const ratios = COMPARISONS.flatMap((one) => one.baselines.map((name) => ratioOf(one, name)));
const scale = Math.floor(LONGEST_BAR / Math.max(1, ...ratios));
const parts = [
  text(
    8,
    22,
    "Weir's requests per CPU second, relative to Envoy and HAProxy. Longer is better.",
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
