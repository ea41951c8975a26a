import { expect, test } from "vitest";
import { sortedAlarms } from "./alarms.ts";

test("a cause leads its incident, even if only its victim is an error", () => {
  const alarms = sortedAlarms([
    { rule: "service-slow", subject: "reports", severity: "warning" },
    {
      rule: "service-errors",
      subject: "web",
      severity: "error",
      causedBy: "service-abandoned pay",
    },
    { rule: "service-abandoned", subject: "pay", severity: "warning" },
  ]);
  expect(alarms.map(({ subject }) => subject)).toEqual(["pay", "web", "reports"]);
});
