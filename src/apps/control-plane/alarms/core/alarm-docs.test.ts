import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { fencesIn, repositoryFile } from "../../../../../test/support/docs/text-fences.ts";
import { CATALOGUE } from "../../../../diagnosis/catalogue.ts";
import { ALARM_RULES } from "../alarm-rules.ts";
import { parseAlarmSettings } from "../settings.ts";

const DOC = "docs/tasks/alarms.md";

test("docs/tasks/alarms.md lists each rule with its severity, its title, its time and what else raises it", () => {
  const text = readFileSync(repositoryFile(DOC), "utf8");
  const listed = text.split("\n").filter((line) => /^\| `[a-z]+-/.test(line));
  const expected = ALARM_RULES.map(({ id, severity, title, forMs }) => {
    const also = CATALOGUE.filter(({ raises }) => raises === id).map((rule) => `\`${rule.id}\` `);
    return `| \`${id}\` | ${severity} | ${title} | ${after(forMs)} | ${also.join("")}|`;
  });
  expect(listed).toEqual(expected);
});

test.each([...fencesIn(DOC, "alarms")])("its example %s can be used", (_, text) => {
  expect(() => parseAlarmSettings({ path: DOC, text })).not.toThrow();
});

function after(ms: number): string {
  if (ms === 0) return "at once";
  return ms % 60_000 === 0 ? `${ms / 60_000} min` : `${ms / 1_000} s`;
}
