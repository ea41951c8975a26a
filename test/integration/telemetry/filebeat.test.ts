import { readdirSync, readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { parse } from "yaml";
import { createEcsLog } from "../../../src/shared/log/ecs-log.ts";
import { repositoryFile } from "../../support/docs/text-fences.ts";

const textOf = (path: string): string => readFileSync(repositoryFile(path), "utf8");

const { processors, "filebeat.inputs": inputs } = parse(textOf("packaging/elastic/filebeat.yml"));

/** The shipped Filebeat pattern that selects lines to decode as JSON. It means the same in Go and JavaScript. */
const UNPACKED = new RegExp(processors[0].decode_json_fields["when.regexp.message"]);

type JournalFields = Readonly<Record<string, string>>;

/**
 * Counts the inputs that read a journal entry. Filebeat passes an input's matches to journalctl, which compares whole
 * values, and requires one match for each field. Source: journalctl(1).
 */
function inputsReading(entry: JournalFields): number {
  const all: { type: string; "include_matches.match": string[] }[] = inputs;
  return all.filter(({ type, "include_matches.match": matches }) => {
    if (type !== "journald") return false;
    const fields = matches.map((match) => match.slice(0, match.indexOf("=")));
    return fields.every((field) => matches.includes(`${field}=${entry[field]}`));
  }).length;
}

/** The instances of a template run in a slice that has the template's escaped name. Source: systemd.service(5). */
function journalFieldsOf(unit: string): JournalFields {
  const [template = "", instance] = unit.split("@");
  const slice = instance ? `system-${template.replaceAll("-", "\\x2d")}.slice` : "system.slice";
  return Object.fromEntries([
    ["_SYSTEMD_UNIT", unit],
    ["_SYSTEMD_SLICE", slice],
  ]);
}

test.each(
  readdirSync(repositoryFile("packaging/systemd")).filter((file) => file.endsWith(".service")),
)("Filebeat reads the journal of %s exactly once", (file) => {
  // `journalFieldsOf` assumes the default slice.
  expect(textOf(`packaging/systemd/${file}`)).not.toMatch(/^Slice=/m);
  expect(inputsReading(journalFieldsOf(file.replace("@", "@orders")))).toBe(1);
});

test("Filebeat reads the journal of the standby unit that serves while the gateway restarts", () => {
  const [, unit = ""] =
    /^standby=(.+)$/m.exec(textOf("packaging/linux/weir-restart-gateway")) ?? [];
  expect(inputsReading(journalFieldsOf(unit))).toBe(1);
});

test.each(["ssh.service", "getty@tty1.service"])(
  "Filebeat does not read the journal of %s",
  (unit) => {
    expect(inputsReading(journalFieldsOf(unit))).toBe(0);
  },
);

function lineOf(program: string): string {
  let written = "";
  const write = (line: string): void => {
    written += line;
  };
  createEcsLog("info", program, { write }).error(
    { err: new Error("no"), service: "a" },
    "it failed",
  );
  return written;
}

test.each(["agent", "server", "haproxy", "mirror", "kubernetes"])(
  "Filebeat decodes the JSON log lines of weir %s",
  (program) => {
    expect(lineOf(`weir-${program}`)).toMatch(UNPACKED);
  },
);

test.each([
  JSON.stringify({ level: "error", service: "orders", error: "connection refused" }),
  JSON.stringify({ error: "a text", quoted: JSON.parse(lineOf("weir-agent")) }),
  lineOf("weir-agent-tests"),
  "listening on 8080",
])(
  "Filebeat does not decode the log lines of an application that runs under Weir (case %#)",
  (line) => {
    expect(line).not.toMatch(UNPACKED);
  },
);
