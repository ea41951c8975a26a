import { expect, test } from "vitest";
import { findChromium } from "../../support/third-party/chromium.ts";
import { SMALL_SCALE } from "../harness/scale.ts";
import { runDashboardTest } from "./dashboard.ts";

test.skipIf(findChromium() === undefined)(
  "the dashboard shows what the API says, and drains and evicts instances",
  async () => {
    const { result, shortfalls } = await runDashboardTest(SMALL_SCALE, () => undefined);
    expect(shortfalls).toEqual([]);
    expect(result.figures).toMatchObject({ console_errors: 0, accessibility_violations: 0 });
  },
);
