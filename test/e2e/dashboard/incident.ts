/** An operator handles a failing service, a maintenance and a hung server, under real traffic. */
import { equal, ok } from "node:assert/strict";
import { freePort } from "../../support/harness/free-port.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { startAgent } from "../harness/agents.ts";
import { type ControlPlane, startControlPlane } from "../harness/control-plane.ts";
import { Registrar } from "../harness/registrar.ts";
import type { Stage } from "../harness/stage.ts";
import type { DashboardPageDriver } from "./dashboard-page.ts";
import {
  instanceSettings,
  keepCalling,
  type SampleApplication,
  startApplication,
} from "./sample-service.ts";
import type { Scenario } from "./scenario.ts";

const ORDERS = "#/services/default/orders";

type Weir = (...args: string[]) => Promise<string>;

export const incident: Scenario = async (stage, open) => {
  const plane = await startControlPlane(stage, { settleAfter: "0s" });
  const weir: Weir = (...args) => stage.commandOutput([...args, "--server", plane.address]);
  const [first, second, web] = [
    await startApplication(),
    await startApplication(),
    await startApplication(),
  ];
  const start = (id: string, ...instances: object[]) =>
    startAgent(stage, { id, controlPlane: plane.address, config: { instances } });
  const orders = await start(
    "at-orders",
    instanceSettings("orders", "orders-1", first.port),
    instanceSettings("orders", "orders-2", second.port),
  );
  const caller = await start("at-web", instanceSettings("web", "web-1", web.port));
  keepCalling(stage, caller.origin, "orders.weir");
  keepCalling(stage, orders.origin, "web.weir");
  const page = await open(plane.adminAddress);
  await page.showsRate();
  await checkAgentOfCommand(stage, plane, page);
  await page.rowShows("at-orders", /at-orders\s*orders/);
  await page.open(`${ORDERS}/requests`);
  await page.rowShows("at-web (out)", /web\s*orders-\d/);
  await page.open("#/topology");
  await waitUntil(
    "both calls have an arrowhead",
    async () => (await page.page.locator(".call polygon").count()) === 2,
  );
  await page.check("a cycle");
  await checkDrains(page, weir, [first, second]);
  await checkReplacedInstance(stage, plane, page);
  await checkRollout(stage, plane, page, weir);
  await checkFailures(page, second);
  await checkHungServer(stage, plane, page);
};

async function checkAgentOfCommand(
  stage: Stage,
  plane: ControlPlane,
  page: DashboardPageDriver,
): Promise<void> {
  const port = await freePort();
  stage.weir("wrapper", [
    ...["agent", "--id", "wrapper", "--server", plane.address, "--state-dir", "wrapper"],
    ...[
      "--listen",
      "127.0.0.1:0",
      "--admin",
      "127.0.0.1:0",
      "--service",
      "billing",
      "--port",
      String(port),
    ],
    ...[
      "--",
      process.execPath,
      "-e",
      `http.createServer((_, to) => to.end()).listen(${port}, "127.0.0.1")`,
    ],
  ]);
  await page.open("#/agents");
  await page.rowShows("wrapper", "billing");
}

async function checkRollout(
  stage: Stage,
  plane: ControlPlane,
  page: DashboardPageDriver,
  weir: Weir,
): Promise<void> {
  const registrar = new Registrar(stage, plane, "cart");
  for (const [i, version] of ["v1", "v1", "v2"].entries())
    await registrar.register({
      name: `cart-${i}`,
      port: i + 1,
      pid: 1,
      metadata: new Map([["version", version]]),
    });
  await weir("rollout", "start", "cart", "--to", "version=v2");
  await page.open("#/services/default/cart");
  await page.shows("version=v2 has 1 healthy instance to replace 2");
  await page.page.getByText(/Started \d+ s ago/).waitFor();
  await page.check("a rollout");
}

async function checkDrains(
  page: DashboardPageDriver,
  weir: Weir,
  applications: readonly SampleApplication[],
): Promise<void> {
  await weir("maintenance", "start", "orders", "orders-2", "--reason", "new <b>disk</b>");
  await page.open(ORDERS);
  await page.rowShows("orders-2", /Maintenance out of service for \d+ s: new <b>disk<\/b>/);
  await page.ask("Drain", "orders-1");
  await page.shows("as a last resort");
  await page.check("the last drain");
  await page.confirm("Drain");
  await page.rowShows("orders-1", "still the last resort");
  const served = () => applications[0]?.requestCount ?? 0;
  const before = served();
  await waitUntil("the last resort gets requests", () => served() > before + 10);
  await weir("undrain", "orders", "orders-1");
  await page.dismiss("The drain was cancelled");
  await page.check("an instance in maintenance");
  await page.change("Undrain", "orders-2", "Callers may use the instance again");
  equal(
    await weir("maintenance", "list", "-o", "json").then((text) => text.includes("orders-2")),
    false,
  );
}

async function checkReplacedInstance(
  stage: Stage,
  plane: ControlPlane,
  page: DashboardPageDriver,
): Promise<void> {
  const registrar = new Registrar(stage, plane, "stock");
  await registrar.register({ name: "stock-1", port: 1, pid: 1 });
  await page.open("#/services/default/stock/instances/stock-1");
  await page.ask("Evict", "stock-1");
  await registrar.register({ name: "stock-1", port: 1, pid: 2 });
  await page.confirm("Evict");
  await page.dismiss("Nothing was evicted");
  await page.rowShows("stock-1", "Healthy");
}

async function checkFailures(
  page: DashboardPageDriver,
  application: SampleApplication,
): Promise<void> {
  application.status = 500;
  await page.open(ORDERS);
  await page.page
    .locator(".instances tbody tr:first-child", { hasText: /orders-2.*Failing/ })
    .waitFor();
  await page.check("a failing instance");
  await page.open("#/");
  await page.rowShows("orders", "ejected an instance");
  await page.page.getByText(/with (problems|failures)/).waitFor();
  await page.check("a service with an ejected instance");
  application.status = 200;
}

async function checkHungServer(
  stage: Stage,
  plane: ControlPlane,
  driver: DashboardPageDriver,
): Promise<void> {
  const { page } = driver;
  await driver.open(ORDERS);
  await driver.ask("Evict", "orders-1");
  plane.program().signal("SIGSTOP");
  stage.onClose(() => void plane.program().signal("SIGCONT"));
  await driver.confirm("Evict");
  await driver.dismiss("the change was not sent");
  await page.locator(".stale .instances").waitFor();
  await page.getByRole("button", { name: "Change…" }).scrollIntoViewIfNeeded();
  const banner = await page.getByText("This page is out of date").boundingBox();
  ok(banner !== null && banner.y >= 0, "the age of the data is in sight");
  plane.program().signal("SIGCONT");
  await page.locator(".stale").waitFor({ state: "detached" });
  const listed = await fetch(`http://${plane.adminAddress}/instances?service=orders`);
  ok((await listed.text()).includes("orders-1"), "the eviction did not happen later");
}
