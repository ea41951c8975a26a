import { buildRunOutcome, type RunOutcome } from "../harness/scale.ts";
import { Stage } from "../harness/stage.ts";
import { type DashboardPageDriver, openDashboard } from "./dashboard-page.ts";

/** Sets up a mesh and uses its dashboard. Throws if a page does not show what the scenario expects. */
export type Scenario = (
  stage: Stage,
  open: (adminAddress: string) => Promise<DashboardPageDriver>,
) => Promise<void>;

export function runScenario(
  scenario: Scenario,
  browser: string,
  say: (line: string) => void,
): Promise<RunOutcome> {
  return Stage.run(say, async (stage) => {
    const pages: DashboardPageDriver[] = [];
    const open = async (adminAddress: string): Promise<DashboardPageDriver> => {
      const page = await openDashboard(stage, browser, adminAddress);
      pages.push(page);
      return page;
    };
    await scenario(stage, open).catch(async (error: unknown) => {
      for (const { page } of pages) say(await page.locator("body").innerText());
      throw error;
    });
    // The scenarios make requests fail on purpose, and the browser logs each of them.
    const errors = pages
      .flatMap((page) => page.errors)
      .filter((text) => !text.includes("Failed to load resource"));
    const violations = pages.flatMap((page) => page.violations);
    const figures = { console_errors: errors.length, accessibility_violations: violations.length };
    return buildRunOutcome("dashboard", figures, [...errors, ...violations]);
  });
}
