import { chromium } from "playwright-core";
import { expect, onTestFinished, test } from "vitest";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { aRoutedMesh } from "../../support/mesh/routed-mesh.ts";
import { findChromium } from "../../support/third-party/chromium.ts";

const executablePath = findChromium() ?? "";

test.skipIf(executablePath === "")(
  "the dashboard's forms act only on what was typed, and old data looks old",
  async () => {
    const mesh = await aRoutedMesh();
    await mesh.instance("o-1");
    const browser = await chromium.launch({ executablePath });
    onTestFinished(() => browser.close());
    const page = await browser.newPage();
    page.setDefaultTimeout(60_000);
    const weights: unknown[] = [];
    page.on("request", (request) => {
      if (request.url().endsWith("/weight")) weights.push(request.postDataJSON().weight);
    });

    await page.goto(`http://${mesh.adminAddress}/`);
    await page.getByLabel("Search").click();
    await page.keyboard.type("o-1", { delay: 50 });
    expect(await page.getByLabel("Search").inputValue()).toBe("o-1");
    await page.getByRole("link", { name: "o-1" }).click();

    const enterWeight = async (former: number, text: string) => {
      await page.getByRole("button", { name: `Weight ${former} of o-1` }).click();
      await page.getByLabel("New weight").pressSequentially(text);
      await page.keyboard.press("Enter");
    };
    await enterWeight(100, "200");
    await page.getByText("The weight is set").waitFor();
    await page.keyboard.press("Escape");
    await enterWeight(200, "2-00");
    await page.getByText("“2-00” is not a weight").waitFor();
    await page.getByLabel("Remove the override").check();
    await page.getByRole("button", { name: "Reset" }).click();
    await page.getByText("The weight is reset").waitFor();
    expect(weights).toEqual([200, null]);
    await page.keyboard.press("Escape");

    await page.getByRole("link", { name: "orders" }).click();
    await page.getByLabel("Policy").selectOption("random");
    await mesh.route({ balancing: "round_robin" }, "orders", "Policy");
    // A tab that becomes visible polls at once.
    await page.evaluate('document.dispatchEvent(new Event("visibilitychange"))');
    await waitUntil(async () =>
      expect(await page.getByLabel("Policy").inputValue()).toBe("round_robin"),
    );

    await mesh.stop();
    await page.getByText("This page is out of date").waitFor();
    expect(await page.locator(".stale .instances").count()).toBe(1);
  },
);
