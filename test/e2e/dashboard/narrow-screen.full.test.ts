import { chromium } from "playwright-core";
import { expect, onTestFinished, test } from "vitest";
import { aRoutedMesh } from "../../support/mesh/routed-mesh.ts";
import { findChromium } from "../../support/third-party/chromium.ts";

const executablePath = findChromium() ?? "";
const PHONE = { width: 390, height: 800 };

test.skipIf(executablePath === "")("a service's page with Route rules fits a phone", async () => {
  const mesh = await aRoutedMesh();
  await mesh.instance("o-1");
  await mesh.route({ rules: [{ name: "testers", matches: [{ method: "GET" }] }] });
  const browser = await chromium.launch({ executablePath });
  onTestFinished(() => browser.close());
  const page = await browser.newPage({ viewport: PHONE });
  await page.goto(`http://${mesh.adminAddress}/#/services/default/orders`);
  await page.getByText("o-1").first().waitFor();
  const name = await page.locator("table.rules").getByText("testers").boundingBox();
  expect(name?.width).toBeGreaterThan(PHONE.width / 2);
  expect(await page.evaluate("document.documentElement.scrollWidth")).toBe(PHONE.width);
});
