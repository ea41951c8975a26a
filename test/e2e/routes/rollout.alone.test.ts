import { expect, test } from "vitest";
import { findNatsServer } from "../../support/replication/nats-server.ts";
import { SMALL_SCALE } from "../harness/scale.ts";
import { runRolloutScenario } from "./rollout.ts";

test("a rollout promotes a good version despite a killed leader, and rolls back a failing version", async (context) => {
  context.skip(findNatsServer() === undefined, "nats-server is not installed");
  const { result, shortfalls } = await runRolloutScenario(SMALL_SCALE, () => undefined);
  expect(shortfalls).toEqual([]);
  expect(result.figures).toMatchObject({ good_promoted: 1, bad_rolled_back: 1 });
});
