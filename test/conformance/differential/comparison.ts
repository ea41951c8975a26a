import { isDeepStrictEqual } from "node:util";
import type { Stage } from "../../e2e/harness/stage.ts";

/** One probe, and what each server responded, without what may differ between two runs of one server. */
export interface Comparison {
  /** `consul/filter/not-in`. docs/reference/registry-differences.md names probes so. */
  readonly probe: string;
  readonly real: unknown;
  readonly weir: unknown;
}

/** Starts a real server and Weir, and sends both the same requests. */
export type Differential = (stage: Stage) => Promise<Comparison[]>;

/** The first place at which they differ; `undefined` when they are equal. */
export function differenceIn(real: unknown, weir: unknown, path = ""): string | undefined {
  if (isDeepStrictEqual(real, weir)) return undefined;
  if (isFilled(real) && isFilled(weir)) {
    for (const key of new Set([...Object.keys(real), ...Object.keys(weir)])) {
      const inner = differenceIn(real[key], weir[key], `${path}.${key}`);
      if (inner !== undefined) return inner;
    }
  }
  const shown = (value: unknown): string => String(JSON.stringify(value)).slice(0, 300);
  return `${path || "."}: the real server has ${shown(real)}, Weir ${shown(weir)}`;
}

function isFilled(value: unknown): value is Record<string, unknown> {
  return typeof value === "object" && value !== null;
}
