/** An operator looks for one instance among 300 services, one of which has 1,000 instances. */
import { deepEqual, equal, ok } from "node:assert/strict";
import type { Page } from "playwright-core";
import { Health } from "../../../src/gen/weir/v1/types.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { startControlPlane } from "../harness/control-plane.ts";
import { Registrar } from "../harness/registrar.ts";
import type { DashboardPageDriver } from "./dashboard-page.ts";
import type { Scenario } from "./scenario.ts";

const LEASE_MS = 300_000;

export const largeMesh: Scenario = async (stage, open) => {
  const plane = await startControlPlane(stage, { settleAfter: "0s" });
  const registrar = new Registrar(stage, plane, "big", undefined, LEASE_MS);
  // A registrar renews its leases in one call, which takes at most 1,000.
  const others = new Registrar(stage, plane, "small", undefined, LEASE_MS);
  for (let i = 1; i < 300; i++)
    await others.register({
      name: `one-${i}`,
      port: i,
      pid: 1,
      overrides: { service: `small-${i}` },
    });
  for (let i = 1; i <= 1_000; i++) {
    const overrides = i === 777 ? { health: Health.HEALTH_UNHEALTHY } : {};
    await registrar.register({ name: `big-${i}`, port: 20_000 + i, pid: 1, overrides });
  }
  const driver = await open(plane.adminAddress);
  await checkSearch(driver);
  await checkPosition(driver);
  await driver.open("#/events");
  await driver.shows("the latest 1,000 events");
  equal(await driver.page.locator(".events tbody tr").count(), 1_000);
  await driver.page.getByLabel("Search").fill("registered :20432");
  await driver.shows("1 of the latest 1,000 events");
  await driver.rowShows("big-432", "Registered");
  await driver.check("a search of the events");
  await checkMap(driver);
};

async function checkSearch(driver: DashboardPageDriver): Promise<void> {
  const { page } = driver;
  await page.getByLabel("Search").click();
  await page.keyboard.type("big-43", { delay: 50 });
  await driver.shows("11 matching instances");
  await driver.check("a search of all instances");
  await page.locator(".matches tbody a").first().click();
  await page.reload();
  await driver.rowShows("big-43", "127.0.0.1:20043");
  await driver.check("one instance");
  await page.getByRole("link", { name: "big", exact: true }).click();
  await driver.shows("the first 20 of 1,000 rows");
  const ids = (await driver.instances()).map(({ id }) => id);
  deepEqual(ids.slice(0, 4), ["big-777", "big-1", "big-2", "big-3"]);
  await driver.check("a service with 1,000 instances");
  await page.getByLabel("Search instances").fill(":20999");
  await driver.rowShows("big-999", "Healthy");
}

async function checkPosition(driver: DashboardPageDriver): Promise<void> {
  const { page } = driver;
  await driver.open("#/services");
  await page.getByRole("button", { name: "Service", exact: true }).dblclick();
  const link = page.getByRole("link", { name: "small-120", exact: true });
  await page.locator(".services tbody tr:first-child", { hasText: "small-299" }).waitFor();
  await link.scrollIntoViewIfNeeded();
  await nextFrame(page);
  const top = await page.evaluate("scrollY");
  ok(Number(top) > 1_000, "the page has scrolled");
  const isRestored = async () =>
    (await page.evaluate("scrollY")) === top &&
    (await page.locator(".services tbody tr").first().innerText()).includes("small-299");
  await link.click();
  await driver.shows("one-120");
  equal(await page.evaluate("scrollY"), 0);
  await page.goBack();
  await waitUntil("Back restores the position and the order", isRestored);
  await page.reload();
  await waitUntil("a reload restores the position and the order", isRestored);
}

/** Adds calls to the server's response, because real traffic among 300 services would need 300 agents. */
async function checkMap(driver: DashboardPageDriver): Promise<void> {
  const { page } = driver;
  let [serviceCount, callerOf] = [5, (i: number): number => i - 1];
  await page.route(/\/traffic\?imports/, async (route) => {
    const json = (await (await route.fetch()).json()) as {
      services: { name: string; callers: object[] }[];
    };
    for (const service of json.services) {
      const i = Number(service.name.split("-")[1]);
      if (i > 1 && i <= serviceCount)
        service.callers = [
          { source: `default/small-${callerOf(i)}`, perSecond: 5, failedShare: 0, p99Ms: 1 },
        ];
    }
    await route.fulfill({ json });
  });
  await driver.open("#/topology");
  await driver.shows("4 connections");
  const frame = page.getByRole("region", { name: "Service map" });
  await waitUntil("a chain of five services fits", () =>
    frame.evaluate((map) => map.scrollWidth <= map.clientWidth),
  );
  await driver.check("a chain of five services");
  await page.getByLabel("Show only").fill("nothing");
  await driver.shows("No service has “nothing” in its name");
  await page.getByLabel("Show only").fill("SMALL-3");
  await driver.shows("callers and dependencies of small-3");
  [serviceCount, callerOf] = [200, (i) => Math.ceil(i / 4)];
  await driver.open("#/topology");
  await driver.shows("199 connections");
  const node = frame.locator("a", { hasText: "small-40 " });
  await node.evaluate((box) => box.scrollIntoView({ block: "center", inline: "center" }));
  await nextFrame(page);
  const before = await node.boundingBox();
  serviceCount = 201;
  await driver.shows("200 connections");
  const after = await node.boundingBox();
  ok(
    before && after && Math.abs(before.y - after.y) < 100,
    `a new call moved the map from ${before?.y} to ${after?.y}`,
  );
  await page.unrouteAll({ behavior: "ignoreErrors" });
}

/** A browser reports scrolling with its next frame. */
async function nextFrame(page: Page): Promise<void> {
  await page.evaluate("new Promise((resolve) => requestAnimationFrame(resolve))");
}
