import { expect, test } from "vitest";
import { skipWithout } from "../../support/harness/requirements.ts";
import { runEdgeTest } from "./edge.ts";

test("a gateway without an email address gets certificates from Pebble, also after a restart", async () => {
  skipWithout("pebble");
  expect((await runEdgeTest("pebble", () => undefined)).shortfalls).toEqual([]);
}, 300_000);
