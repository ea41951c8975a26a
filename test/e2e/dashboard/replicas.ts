/** An operator uses one replica's dashboard, while the agents are connected to the other two replicas. */
import { startAgent } from "../harness/agents.ts";
import { startCluster, waitUntilAllSettled } from "../harness/cluster.ts";
import { instanceSettings, keepCalling, startApplication } from "./sample-service.ts";
import type { Scenario } from "./scenario.ts";

const ORDERS = "#/services/default/orders";

export const replicas: Scenario = async (stage, open) => {
  const cluster = await startCluster(stage, { settleAfter: "1s" });
  const [first, second, third] = cluster.replicas;
  if (!first || !second || !third) throw new Error("the cluster needs three replicas");
  await waitUntilAllSettled(cluster.replicas);
  const { port } = await startApplication();
  const instances = ["orders-1", "orders-2"].map((id) => instanceSettings("orders", id, port));
  await startAgent(stage, { id: "at-orders", controlPlane: second.address, config: { instances } });
  const config = { instances: [instanceSettings("web", "web-1", port)] };
  const web = await startAgent(stage, { id: "at-web", controlPlane: third.address, config });
  keepCalling(stage, web.origin, "orders.weir");

  const page = await open(first.adminAddress);
  await page.rowShows("orders", /100.*2 of 2/);
  await page.open("#/agents");
  for (const { id } of cluster.replicas) await page.rowShows(id, "alive");
  await page.check("three replicas");
  await page.open(`${ORDERS}/requests`);
  await page.rowShows("at-web (out)", /web\s*orders-\d/);
  await page.open(ORDERS);
  await page.change("Drain", "orders-1", "Safe to stop");
  const other = await open(third.adminAddress);
  await other.open(ORDERS);
  await other.rowShows("orders-1", "no new requests");
  await other.change("Undrain", "orders-1", "Callers may use the instance again");
  await page.rowShows("orders-1", "Healthy");

  await page.open("#/");
  first.cut();
  await page.shows("This replica is cut off");
  await page.shows("current state unknown");
  await page.check("a replica that is cut off");
  first.heal();
  await page.page.getByText("This replica is cut off").waitFor({ state: "detached" });
  await first.kill();
  await page.shows("This page is out of date");
  await page.check("old data");
  await other.open("#/agents");
  await other.rowShows(first.id, /suspect|dead/);
  await first.restart();
  await page.page.locator(".stale").waitFor({ state: "detached" });
};
