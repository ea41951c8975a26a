import { expect, test } from "vitest";
import { findNatsServer } from "../../support/replication/nats-server.ts";
import { SMALL_SCALE } from "../harness/scale.ts";
import { runMaintenanceTest } from "./maintenance.ts";

test.skipIf(findNatsServer() === undefined || process.platform !== "linux")(
  "no restart sends a request to a machine in maintenance, or to a drained instance",
  async () => {
    const { result, shortfalls } = await runMaintenanceTest(SMALL_SCALE, () => undefined);
    expect(shortfalls).toEqual([]);
    expect(result.figures).toMatchObject({ restarts: 27, leaked_requests: 0 });
  },
);
