import { expect, test } from "vitest";
import { runRegions } from "./run.ts";

test.each([1, 2, 3, 4, 5, 6, 7, 8, 9, 10])(
  "seed %i keeps the guarantees of regions",
  async (seed) => {
    const { violation, trace } = await runRegions(seed);
    expect(violation, trace.join("\n")).toBeUndefined();
  },
);
