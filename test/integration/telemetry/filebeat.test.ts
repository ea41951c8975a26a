import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { parse } from "yaml";
import { createEcsLog } from "../../../src/shared/log/ecs-log.ts";
import { repositoryFile } from "../../support/docs/text-fences.ts";

const { processors } = parse(
  readFileSync(repositoryFile("packaging/elastic/filebeat.yml"), "utf8"),
);

/** The shipped Filebeat pattern that selects lines to decode as JSON. It means the same in Go and JavaScript. */
const UNPACKED = new RegExp(processors[0].decode_json_fields["when.regexp.message"]);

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
