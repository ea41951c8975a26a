import { expect, test } from "vitest";
import { aRolloutService } from "../../../../test/support/control-plane/rolled-out-service.ts";
import {
  aTrafficReport,
  equalLatencies,
} from "../../../../test/support/telemetry/traffic-reports.ts";
import {
  type ConnectionCounts,
  closedCount,
  NO_CONNECTIONS,
} from "../../../telemetry/core/connection-counts.ts";

/** Builds the counts for one second with 100 new connections. */
function second(closed: Partial<ConnectionCounts["closed"]>, receivedBytes = 0): ConnectionCounts {
  return {
    open: 0,
    opened: 100,
    sentBytes: 900,
    receivedBytes,
    closed: { ...NO_CONNECTIONS.closed, ...closed },
  };
}

const ANSWERS = second({ client: 100 }, 600);
const DROPS = second({ dropped: 100 });
const LISTENS = second({ unanswered: 100 });
const REJECTS_SOME = second({ client: 70, dropped: 30 }, 400);

async function outcomeOf(
  old: ConnectionCounts,
  fresh: ConnectionCounts,
  freshAlone = fresh,
): Promise<string> {
  const service = aRolloutService("v1", "v2");
  await service.run(1);
  await service.start("v2", { steps: [50, 100] });
  for (let i = 0; i < 60; i++) {
    const byId = service.spec()?.percent === 100 ? { v2: freshAlone } : { v1: old, v2: fresh };
    const endpoints = Object.entries(byId).map(([id, connections]) => {
      const succeeded = closedCount(connections);
      return { id, connections, succeeded, ...equalLatencies(succeeded, 1) };
    });
    service.plane.traffic.reported(aTrafficReport({ endpoints }));
    await service.run(1);
  }
  const { state, detail } = await service.status();
  return `${state}: ${detail}`;
}

test.each([
  ["drops every connection", ANSWERS, DROPS],
  ["drops some connections", ANSWERS, REJECTS_SOME],
  ["never answers", ANSWERS, LISTENS],
  ["drops WebSockets that the old version keeps open", second({}, 600), DROPS],
  ["drops one-way connections that the old version keeps open", second({}), DROPS],
])("a new version that %s is rolled back", async (_, old, fresh) => {
  expect(await outcomeOf(old, fresh)).toMatch(/^rolled-back: .*dropped or never answered/);
});

test("a version that drops connections only under the full traffic is rolled back", async () => {
  expect(await outcomeOf(ANSWERS, ANSWERS, DROPS)).toMatch(/^rolled-back/);
});

test.each([
  ["answers like the old version", ANSWERS, ANSWERS],
  ["rejects as many clients as the old version", REJECTS_SOME, REJECTS_SOME],
  ["speaks a one-way protocol", LISTENS, LISTENS],
  ["hangs up after a message like the old version", DROPS, DROPS],
  ["closes one-way connections sooner than their clients", LISTENS, DROPS],
])("a new version that %s is promoted", async (_, old, fresh) => {
  expect(await outcomeOf(old, fresh)).toMatch(/^promoted/);
});
