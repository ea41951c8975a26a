import { expect, test } from "vitest";
import { markedCodeBlocksIn } from "../../../../../test/support/docs/text-fences.ts";
import { parseAlarmSettings } from "../settings.ts";

const DOC = "docs/tasks/alarms.md";

test.each([...markedCodeBlocksIn(DOC, "alarms")])(
  "the example %s in the manual is a valid alarms file",
  (_, text) => {
    expect(() => parseAlarmSettings({ path: DOC, text })).not.toThrow();
  },
);
