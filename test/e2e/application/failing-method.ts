import { chromium } from "playwright-core";
import { findChromium } from "../../support/third-party/chromium.ts";
import { type ApplicationMesh, WAIT_TIMEOUT_MS } from "./mesh.ts";

/**
 * Clicks through the dashboard to the first service's first operation, without knowledge of the fault.
 * @returns the text of that operation's row, and the number of clicks
 */
export async function findFailingMethod(
  mesh: ApplicationMesh,
): Promise<{ row: string; clicks: number }> {
  const executablePath = findChromium();
  if (executablePath === undefined)
    throw new Error("this needs Chromium: apt-get install chromium");
  const token = await mesh.weir("token", "create", "--role", "reader", "--name", "ops", "--bearer");
  const browser = await chromium.launch({ executablePath });
  try {
    const page = await browser.newPage();
    page.setDefaultTimeout(WAIT_TIMEOUT_MS);
    await page.goto(`http://${mesh.admin}/`);
    await page.getByLabel("Token").fill(token.trim());
    const troubled = page.locator(".services tbody tr:first-child", { hasText: "% fail" });
    const targets = [page.getByRole("button", { name: "Continue" }), troubled.getByRole("link")];
    for (const target of targets) await target.click();
    const row = await page.locator(".operations tbody tr").first().innerText();
    return { row: row.replaceAll(/\s+/g, " "), clicks: targets.length };
  } finally {
    await browser.close();
  }
}
