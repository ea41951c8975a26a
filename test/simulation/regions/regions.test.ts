import { expect, test } from "vitest";
import { runRegions } from "./run.ts";

// In the last two seeds, an instance registers while the replicas recover from a long absence.
test.each([1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 6_574, 6_655])(
  "seed %i keeps the guarantees of regions",
  async (seed) => {
    const { violation, trace } = await runRegions(seed);
    expect(violation, trace.join("\n")).toBeUndefined();
  },
);
