import { AxeBuilder } from "@axe-core/playwright";
import { chromium } from "playwright-core";
import { expect, onTestFinished, test } from "vitest";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { anAgent } from "../../support/mesh/agent.ts";
import { aRoutedMesh, sendRoutedHttp1 } from "../../support/mesh/routed-mesh.ts";
import { findChromium } from "../../support/third-party/chromium.ts";

const executablePath = findChromium() ?? "";

test.skipIf(executablePath === "")(
  "the dashboard's service page links to a live request view with working filters",
  async () => {
    const mesh = await aRoutedMesh();
    await mesh.instance("o-1");
    const [web, batch] = [
      await anAgent(mesh.address, "subscribe: [orders]", { id: "web" }),
      await anAgent(mesh.address, "subscribe: [orders]", { id: "batch" }),
    ];
    const browser = await chromium.launch({ executablePath });
    onTestFinished(() => browser.close());
    const page = await (await browser.newContext()).newPage();
    const errors: string[] = [];
    page.on("pageerror", ({ message }) => errors.push(message));
    const requests = () => page.locator("td.request").allInnerTexts();

    await page.goto(`http://${mesh.adminAddress}/#/services/default/orders`);
    await page.getByRole("link", { name: "Live requests" }).click();
    await page.getByText("Tapping 2 agents. No requests yet.").waitFor();
    await sendRoutedHttp1(web.listenAddress, "/<b>well</b>?token=secret");
    await waitUntil(async () => expect(await requests()).toEqual(["GET /<b>well</b>"]));
    mesh.statuses.push(500);
    await sendRoutedHttp1(batch.listenAddress, "/bad");
    await waitUntil(async () => expect(await requests()).toEqual(["GET /bad", "GET /<b>well</b>"]));
    expect(await page.locator("tbody tr").first().innerText()).toMatch(
      /500 failed.*o-1\s+batch \(out\)/s,
    );
    expect((await new AxeBuilder({ page }).analyze()).violations).toEqual([]);

    await page.getByLabel("Only failed").check();
    await waitUntil(async () => expect(await requests()).toEqual(["GET /bad"]));
    const agents = page.getByLabel("Agent", { exact: true });
    await agents.selectOption("web");
    await page.getByText("Tapping 1 agent. No requests yet.").waitFor();
    expect(await agents.locator("option").allInnerTexts()).toEqual(["All agents", "batch", "web"]);
    await sendRoutedHttp1(web.listenAddress, "/well");
    mesh.statuses.push(500, 500);
    await sendRoutedHttp1(batch.listenAddress, "/other");
    await sendRoutedHttp1(web.listenAddress, "/wanted");
    await waitUntil(async () => expect(await requests()).toEqual(["GET /wanted"]));

    await mesh.stop();
    await page.getByText("Cannot show live requests").waitFor();
    expect(errors).toEqual([]);
  },
);
