import { expect, test } from "vitest";
import { findNatsServer } from "../../support/replication/nats-server.ts";
import { SMALL_SCALE } from "../harness/scale.ts";
import { runRegistryFailover, traefikBinary } from "./registry-failover.ts";

test("Traefik keeps following Consul health checks after the replica that ran them is killed, and no request fails", async (context) => {
  context.skip(findNatsServer() === undefined, "nats-server is not installed");
  // Skip the test without Traefik even in CI, which does not install micromamba.
  const failure = await traefikBinary().then(() => undefined, String);
  context.skip(failure !== undefined, failure);
  const { result, shortfalls } = await runRegistryFailover(SMALL_SCALE, () => undefined);
  expect(shortfalls).toEqual([]);
  expect(result.figures).toMatchObject({ failed: 0, wrong_lists: 0 });
});
