import type {
  MetricDescription,
  MetricFamily,
  MetricRow,
} from "../../../shared/core/metrics-text.ts";
import { EventLoopPacer } from "../../../shared/timing/in-slices.ts";

const ROWS_A_BLOCK = 500;

/** The cost of one row, relative to a typical item of `EventLoopPacer`. */
export const ROW_COST = 0.25;

/** Consecutive rows. As two values instead of thousands of objects, they are small and quick to send to another process. */
interface RowBlock {
  /** The labels of each row on a line. */
  readonly labels: string;
  readonly values: Float64Array;
}

export interface FamilySnapshot extends MetricDescription {
  readonly blocks: readonly RowBlock[];
}

/** Metrics as plain data. */
export type MetricsSnapshot = readonly FamilySnapshot[];

export async function takeSnapshot(families: readonly MetricFamily[]): Promise<MetricsSnapshot> {
  const pace = new EventLoopPacer();
  const snapshot: FamilySnapshot[] = [];
  for (const family of families) snapshot.push(await snapshotOfFamily(family, pace));
  return snapshot;
}

export async function snapshotOfFamily(
  { rows, ...description }: MetricFamily,
  pace: EventLoopPacer,
): Promise<FamilySnapshot> {
  const width = description.lines.length;
  const blocks: RowBlock[] = [];
  const pending: MetricRow[] = [];
  const addBlock = (): void => {
    const values = new Float64Array(pending.length * width);
    for (const [i, row] of pending.entries()) values.set(row.values, i * width);
    blocks.push({ labels: pending.map(({ labels }) => labels).join("\n"), values });
    pending.length = 0;
  };
  await pace.each(rows, (row) => pending.push(row) === ROWS_A_BLOCK && addBlock(), ROW_COST);
  if (pending.length > 0) addBlock();
  return { ...description, blocks };
}

export function familyOfSnapshot({ blocks, ...description }: FamilySnapshot): MetricFamily {
  const width = description.lines.length;
  const rows = blocks
    .values()
    .flatMap(({ labels, values }) =>
      labels
        .split("\n")
        .map((own, i) => ({ labels: own, values: values.subarray(i * width, (i + 1) * width) })),
    );
  return { ...description, rows };
}
