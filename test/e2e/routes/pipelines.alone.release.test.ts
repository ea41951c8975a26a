import { expect, test } from "vitest";
import { findNatsServer } from "../../support/replication/nats-server.ts";
import { SMALL_SCALE } from "../harness/scale.ts";
import { runPipelinesScenario } from "./pipelines.ts";

test("the example pipelines are green exactly when their version has the traffic", async (context) => {
  context.skip(findNatsServer() === undefined, "nats-server is not installed");
  const { result, shortfalls } = await runPipelinesScenario(SMALL_SCALE, () => undefined);
  expect(shortfalls).toEqual([]);
  expect(result.figures).toEqual({ runs: 32, wrong_exit: 0, wrong_traffic: 0 });
}, 900_000);
