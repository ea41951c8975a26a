import { expect, test } from "vitest";
import { findNatsServer } from "../../support/replication/nats-server.ts";
import { SMALL_SCALE } from "../harness/scale.ts";
import { runUpgradeScenarios } from "./upgrade.ts";

test.for(["plain", "secured"])(
  "upgrading part of a %s cluster from an earlier release and rolling it back fails no request and loses no state",
  async (only, context) => {
    context.skip(findNatsServer() === undefined, "nats-server is not installed");
    // Prints the progress notes, which name the earlier release.
    const say = (line: string) => void process.stdout.write(`upgrade: ${line}\n`);
    const { result, shortfalls } = await runUpgradeScenarios(
      { ...SMALL_SCALE, requestsPerSecond: 80, only },
      say,
    );
    expect(shortfalls).toEqual([]);
    expect(result.figures).toMatchObject({ failed: 0, lost: 0 });
  },
);
