/** Generates the tables in hand-written pages. `npx vitest run reference.test -u` rewrites them. */
import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { ALL_RULES } from "../../../src/apps/cli/check/rules.ts";
import { ALARM_RULES } from "../../../src/apps/control-plane/alarms/alarm-rules.ts";
import { ALL_DIAGNOSIS_RULES } from "../../../src/diagnosis/catalogue.ts";
import { NATS_DEFECTS } from "../../../src/shared/core/nats-versions.ts";
import { TRAFFIC_FIELDS } from "../../../src/shared/kubernetes/core/traffic-fields.ts";
import { repositoryFile } from "../../support/docs/text-fences.ts";

const MARKER = "<!-- Generated from the sources: npx vitest run reference.test -u -->\n\n";

function delayText(ms: number): string {
  if (ms === 0) return "at once";
  if (ms === Number.POSITIVE_INFINITY) return "only as a cause";
  return ms % 60_000 === 0 ? `${ms / 60_000} min` : `${ms / 1_000} s`;
}

/** When the check's own alarm fires, or which other alarm the check raises. */
function alarmNote(id: string, severity: string): string {
  const own = ALARM_RULES.find((alarm) => alarm.id === id);
  if (own)
    return ` (alarm: ${own.severity === severity ? "" : `${own.severity}, `}${delayText(own.forMs)})`;
  const raises = ALL_DIAGNOSIS_RULES.find((rule) => rule.id === id)?.raises;
  return raises ? ` (alarm: \`${raises}\`)` : "";
}

const TABLES = [
  {
    page: "docs/reference/checks.md",
    head: ["Id", "Severity", "Problem", "Why it matters"],
    rows: ALL_RULES.map(({ id, severity, title, why }) => [
      `\`${id}\``,
      severity + alarmNote(id, severity),
      title,
      why,
    ]),
  },
  {
    page: "docs/reference/nats-versions.md",
    head: ["Defect", "First version known to be fixed"],
    rows: NATS_DEFECTS.toSorted((a, b) =>
      a.fixedIn.localeCompare(b.fixedIn, "en", { numeric: true }),
    ).map(({ effect, fixedIn }) => [effect, fixedIn]),
  },
  {
    page: "docs/reference/kubernetes.md",
    head: ["Object", "Fields", "Outcome", "Details"],
    rows: TRAFFIC_FIELDS.map(({ kind, fields, outcome, effect }) => [
      kind,
      fields.map((field) => `\`${field}\``).join(", "),
      outcome,
      effect,
    ]),
  },
];

test.each(TABLES)("the generated table in $page is current", async ({ page, head, rows }) => {
  const line = (cells: readonly string[]) =>
    `|${cells.map((cell) => (cell ? ` ${cell} |` : " |")).join("")}\n`;
  const table = `${line(head)}|${"---|".repeat(head.length)}\n${rows.map(line).join("")}`;
  const [before, after, ...more] = readFileSync(repositoryFile(page), "utf8").split(MARKER);
  expect([typeof after, more], "the page has exactly one marker").toEqual(["string", []]);
  const rest = after?.replace(/^(\|.*\n)*/, "");
  await expect(`${before}${MARKER}${table}${rest}`).toMatchFileSnapshot(repositoryFile(page));
});

test("the list of checks covers every alarm", () => {
  const checks = ALL_RULES.map(({ id }) => id);
  expect(ALARM_RULES.filter(({ id }) => !checks.includes(id))).toEqual([]);
});
