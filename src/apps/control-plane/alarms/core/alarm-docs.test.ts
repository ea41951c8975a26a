import { expect, test } from "vitest";
import { fencesIn } from "../../../../../test/support/docs/text-fences.ts";
import { parseAlarmSettings } from "../settings.ts";

const DOC = "docs/tasks/alarms.md";

test.each([...fencesIn(DOC, "alarms")])(
  "the example %s in the manual is a valid alarms file",
  (_, text) => {
    expect(() => parseAlarmSettings({ path: DOC, text })).not.toThrow();
  },
);
