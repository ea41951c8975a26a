import { expect, test } from "vitest";
import { findProgram, NATS_SERVER } from "../../../scripts/pinned-programs.ts";
import { aSite } from "./own-nats-site.ts";

test.skipIf(!findProgram(NATS_SERVER))(
  "a cluster that runs its own NATS starts as one replica, which says that it would not survive a loss",
  async () => {
    const { start, found, ask, weir } = await aSite();
    await found();
    await expect(weir("server", "--state-dir=a", "--nats=127.0.0.1:1")).rejects.toThrow(
      "runs a NATS server itself",
    );
    await start("a").line(/connected to NATS/);
    expect(await ask("a", "members")).toContain("any one machine: no: it has 1 of 3 replicas");
  },
);
