import { isDeepStrictEqual } from "node:util";
import type { Stage } from "../../e2e/harness/stage.ts";

/** One probe with the responses of the real server and of Weir, without fields that vary between runs. */
export interface ProbeComparison {
  /** The probe's name as used in docs/reference/registry-differences.md, such as `consul/filter/not-in`. */
  readonly probe: string;
  readonly real: unknown;
  readonly weir: unknown;
}

/** Starts a real server and Weir, and sends both the same requests. */
export type DifferentialTest = (stage: Stage) => Promise<ProbeComparison[]>;

/** Describes the first difference between two values, or returns `undefined` if they are equal. */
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
