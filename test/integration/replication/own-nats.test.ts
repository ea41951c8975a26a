import { expect, test } from "vitest";
import { findProgram, NATS_SERVER } from "../../../scripts/pinned-programs.ts";
import { anOwnNatsClusterHarness } from "./own-nats-site.ts";

test.skipIf(!findProgram(NATS_SERVER))(
  "a cluster with its own NATS starts as one replica, and reports that it cannot survive a machine loss",
  async () => {
    const { start, found, ask, weir } = await anOwnNatsClusterHarness();
    await found();
    await expect(weir("server", "--state-dir=a", "--nats=127.0.0.1:1")).rejects.toThrow(
      "runs a NATS server itself",
    );
    await start("a").line(/connected to NATS/);
    expect(await ask("a", "members")).toContain("any one machine: no: it has 1 of 3 replicas");
  },
);
