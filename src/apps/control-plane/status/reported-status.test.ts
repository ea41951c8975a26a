import { expect, test } from "vitest";
import { aControlPlane } from "../../../../test/support/control-plane/control-plane.ts";
import { FakeClock } from "../../../../test/support/determinism/fake-clock.ts";
import { EMPTY_STATUS, sanitizeStatus } from "../../../shared/core/status-report.ts";
import { collectReportedStatus } from "./reported-status.ts";

test.each([
  [10, 100, 0],
  [11, 103, 133],
])("%i agents with %i closed ports each leave %i problems unlisted", (agents, ports, omitted) => {
  const plane = aControlPlane(new FakeClock());
  const port = { service: "default/db", address: "a:1", reason: "", isServiceUp: false };
  const sent = sanitizeStatus({ ...EMPTY_STATUS, closedPorts: new Array(ports).fill(port) });
  for (let i = 0; i < agents; i++)
    plane.statusReports.open(`web-${i}`, "run").report({ ...sanitizeStatus(sent), sequence: 1 });
  const { closedPorts, omittedCount } = collectReportedStatus(plane);
  expect([closedPorts.length, omittedCount]).toEqual([1_000, omitted]);
});
