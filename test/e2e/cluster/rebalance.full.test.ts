import { expect, test } from "vitest";
import { findNatsServer } from "../../support/replication/nats-server.ts";
import { SMALL_SCALE } from "../harness/scale.ts";
import { runRebalanceTest } from "./rebalance.ts";

test("after a rolling restart, agents are spread evenly over replicas and no registration is lost", async (context) => {
  context.skip(findNatsServer() === undefined, "nats-server is not installed");
  const { result, shortfalls } = await runRebalanceTest(SMALL_SCALE, () => undefined);
  expect(shortfalls).toEqual([]);
  expect(result.figures).toMatchObject({ failed: 0, lost: 0 });
}, 300_000);
