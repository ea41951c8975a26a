/** Turns the costs of both sizes into a row of the table. */
import { round } from "../median.ts";
import type { Cost, Measured } from "./measure-row.ts";
import type { Row } from "./row.ts";

/** A process's CPU time counts as at least this share of the row's usual total, because less is mostly noise. */
const MIN_CPU_SHARE = 0.2;

/** The bytes of a round count as at least this many, because any write takes whole pages. */
const MIN_BYTES_PER_ROUND = 16 * 4_096;

type Pair<T = number> = readonly [usual: T, large: T];

export interface ProcessResult {
  readonly cpu_ms: Pair;
  readonly written_bytes: Pair;
  readonly memory_mb: Pair;
  readonly stall_ms: Pair<number | null>;
}

export interface RowResult extends Pick<Row<unknown>, "name" | "kind"> {
  /** The worst ratio large / usual, over the CPU time and the bytes of each serving process. */
  readonly growth: number;
  /** The process and the measure that have this ratio. */
  readonly grows_in: string;
  readonly stall_ms: number;
  readonly processes: Readonly<Record<string, ProcessResult>>;
}

export interface FailedRow {
  readonly name: string;
  readonly problem: string;
}

export function rowResult(
  { name, kind, peers = [], run }: Pick<Row<never>, "name" | "kind" | "peers" | "run">,
  { costs: [usual, large], operationsPerRound }: Measured,
): RowResult {
  const all = [...(usual ?? [])].map(([role, cost]) => ({
    role,
    costs: [cost, large?.get(role) as Cost] as const,
  }));
  const serving = all.filter(({ role }) => !peers.includes(role));
  const totalMs = serving.reduce((sum, { costs }) => sum + costs[0].cpuMs, 0);
  const floors = {
    // Nothing is subtracted from the CPU time of a row without an operation, so even a small one is exact.
    cpuMs: run ? MIN_CPU_SHARE * totalMs : 0,
    writtenBytes: MIN_BYTES_PER_ROUND / operationsPerRound,
  };
  const ratios = serving.flatMap(({ role, costs }) =>
    (["cpuMs", "writtenBytes"] as const).map((measure) => {
      const [from = 0, to = 0] = costs.map((cost) => Math.max(cost[measure], floors[measure]));
      const label = measure === "cpuMs" ? "CPU time" : "bytes";
      return { growth: round(to / from), grows_in: `${role} ${label}` };
    }),
  );
  return {
    name,
    kind,
    ...ratios.reduce((worst, one) => (one.growth > worst.growth ? one : worst)),
    stall_ms: Math.max(...serving.flatMap(({ costs }) => costs.map(({ stallMs }) => stallMs ?? 0))),
    processes: Object.fromEntries(all.map(({ role, costs }) => [role, processResult(costs)])),
  };
}

function processResult([usual, large]: Pair<Cost>): ProcessResult {
  const both = <T>(read: (cost: Cost) => T): Pair<T> => [read(usual), read(large)];
  return {
    cpu_ms: both(({ cpuMs }) => round(cpuMs)),
    written_bytes: both(({ writtenBytes }) => Math.round(writtenBytes)),
    memory_mb: both(({ memoryBytes }) => Math.round(memoryBytes / 1e6)),
    stall_ms: both(({ stallMs }) => stallMs),
  };
}

/** One line for the row, and one for each of its processes. */
export function describeRow({ name, kind, growth, grows_in, processes }: RowResult): string[] {
  const pair = (values: Pair<number | null>, unit: string): string =>
    `${values.map((value) => value ?? "-").join(" -> ")} ${unit}`.padEnd(24);
  return [
    `${name.padEnd(28)} ${kind.padEnd(7)} x${growth.toFixed(2)} (${grows_in})`,
    ...Object.entries(processes).map(
      ([role, { cpu_ms, written_bytes, memory_mb, stall_ms }]) =>
        `  ${role.padEnd(14)} ${pair(cpu_ms, "ms")} ${pair(written_bytes, "B")} ${pair(memory_mb, "MB")} stall ${pair(stall_ms, "ms").trimEnd()}`,
    ),
  ];
}
