import type { Stage } from "../e2e/harness/stage.ts";
import { freePort } from "../support/harness/free-port.ts";
import type { ClientUnderTest } from "./client.ts";
import {
  ORDERS_PORT,
  ordersLeaseOf,
  registerOrdersInstance,
  startServerWithApi,
  waitForStringList,
} from "./orders.ts";
import { startPrometheus } from "./prometheus.ts";

export const HTTP_SD_CLIENT: ClientUnderTest = {
  name: "Prometheus http_sd_configs",
  isSmall: false,
  run,
};

/** Checks that the targets are exactly the registered instances with a `metrics` label. */
async function run(stage: Stage): Promise<void> {
  const admin = `127.0.0.1:${await freePort()}`;
  const api = await startServerWithApi(stage, ["--admin", admin]);
  const targets = await startPrometheus(
    stage,
    `    http_sd_configs: [{ url: "http://${admin}/prometheus/targets", refresh_interval: 1s }]\n`,
  );
  await registerOrdersInstance(api, "127.0.0.1", new Map([["metrics", "/metrics"]]));
  await registerOrdersInstance(api, "127.0.0.2");
  await waitForStringList("the targets", [`127.0.0.1:${ORDERS_PORT}`], targets);
  await registerOrdersInstance(api, "127.0.0.1", new Map([["metrics", ":9100"]]));
  await waitForStringList("the targets after a change", ["127.0.0.1:9100"], targets);
  await api.registry.deregister({ lease: ordersLeaseOf("127.0.0.1") });
  await waitForStringList("the targets after the last one left", [], targets);
}
