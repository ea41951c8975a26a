import { expect, test, vi } from "vitest";
import { EMPTY_STATUS, type InstanceReport } from "../shared/core/status-report.ts";
import { StatusSender } from "./status-sender.ts";

test("a status is sent after each change and on each new stream, and at no other time", () => {
  const [sender, reportStatus] = [new StatusSender(), vi.fn()];
  const [first, second] = [{ reportStatus }, { reportStatus }];
  for (const saveError of ["", "full", "full"]) sender.send(first, { ...EMPTY_STATUS, saveError });
  for (const saveError of ["full", "", ""]) sender.send(second, { ...EMPTY_STATUS, saveError });
  expect(reportStatus.mock.calls.map(([one]) => `${one.sequence} ${one.saveError}`)).toEqual([
    "1 full",
    "2 full",
    "3 ",
  ]);
});

test("a sent status is limited in size, keeps its problems, and has no credentials or control characters", () => {
  const reportStatus = vi.fn();
  const healthy: InstanceReport = { service: "default/a", instanceId: "a", registrationId: "r" };
  const healthCheck = {
    target: "http://h/up?key=secret",
    isPassing: false,
    result: "postgres://me:secret@db/a\n",
  };
  const sick = {
    ...healthy,
    healthCheck,
    protocolMismatch: { port: 1, evidence: "x".repeat(9_000) },
  };
  new StatusSender().send(
    { reportStatus },
    { ...EMPTY_STATUS, instances: [...Array(500).fill(healthy), sick] },
  );
  const instances = reportStatus.mock.lastCall?.[0].instances;
  expect(instances).toHaveLength(100);
  expect(instances[0]).toMatchObject({
    healthCheck: { target: "http://h/up", result: "postgres://db/a\\u000a" },
    protocolMismatch: { evidence: `${"x".repeat(300)}...` },
  });
});
