import type { Stage } from "../e2e/harness/stage.ts";
import { freePort } from "../support/harness/free-port.ts";
import type { ClientUnderTest } from "./client.ts";
import { aServer, expectSoon, leaseOf, ORDERS_PORT, register } from "./orders.ts";
import { startPrometheus } from "./prometheus.ts";

export const HTTP_SD_CLIENT: ClientUnderTest = {
  name: "Prometheus http_sd_configs",
  isSmall: false,
  run,
};

/** Checks that the targets are exactly the registered instances with a `metrics` label. */
async function run(stage: Stage): Promise<void> {
  const admin = `127.0.0.1:${await freePort()}`;
  const api = await aServer(stage, ["--admin", admin]);
  const targets = await startPrometheus(
    stage,
    `    http_sd_configs: [{ url: "http://${admin}/prometheus/targets", refresh_interval: 1s }]\n`,
  );
  await register(api, "127.0.0.1", new Map([["metrics", "/metrics"]]));
  await register(api, "127.0.0.2");
  await expectSoon("the targets", [`127.0.0.1:${ORDERS_PORT}`], targets);
  await register(api, "127.0.0.1", new Map([["metrics", ":9100"]]));
  await expectSoon("the targets after a change", ["127.0.0.1:9100"], targets);
  await api.registry.deregister({ lease: leaseOf("127.0.0.1") });
  await expectSoon("the targets after the last one left", [], targets);
}
