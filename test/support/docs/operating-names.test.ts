import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { ALL_RULES } from "../../../src/apps/cli/check/rules.ts";
import { PROGRAM_SCHEMAS } from "../../../src/apps/cli/programs/program-flags.ts";
import { settingsOf } from "../../../src/shared/config/setting.ts";
import { declaredMetrics } from "../telemetry/declared-metrics.ts";
import { repositoryFile } from "./text-fences.ts";

/** The operations docs and alert rules. Every metric, finding and flag that they mention must exist. */

const text = [
  "docs/concepts/cluster.md",
  "docs/tasks/operating.md",
  "docs/tasks/monitoring.md",
  "docs/tasks/backup.md",
  "docs/tasks/recovery.md",
  "docs/tasks/nats.md",
  "packaging/prometheus/alerts.yml",
]
  .map((path) => readFileSync(repositoryFile(path), "utf8"))
  .join("\n");

const sources = readdirSync(repositoryFile("src"), { recursive: true, encoding: "utf8" })
  .filter((path) => path.endsWith(".ts") && !path.endsWith(".test.ts") && !path.startsWith("gen/"))
  .map((path) => readFileSync(join(repositoryFile("src"), path), "utf8"))
  .join("\n");

function found(pattern: RegExp): string[] {
  return [...new Set([...text.matchAll(pattern)].map(([, name = ""]) => name))];
}

test("every metric that the operations docs mention exists in the source", () => {
  // Skip the names of recording rules, which contain colons.
  const names = found(/(?<!:)\b((?:weir|nodejs)_[a-z_]+?)(?:_bucket)?\b/g).filter(
    (name) => name !== "weir_",
  );
  expect(names.length).toBeGreaterThan(15);
  // Also use the parsed declarations, because the source builds some names from a prefix and a suffix.
  const declared = new Set(declaredMetrics("src/apps/control-plane").map(({ name }) => name));
  expect(names.filter((name) => !declared.has(name) && !sources.includes(`"${name}"`))).toEqual([]);
});

test("every `weir check` finding in the operations docs has a rule", () => {
  const ids = new Set<string>(ALL_RULES.map(({ id }) => id));
  const prefixes = ["member", "nats", "policies", "policy", "expiry", "cluster", "jetstream"];
  const named = found(/`([a-z]+(?:-[a-z]+)+)`/g).filter((name) =>
    prefixes.includes(name.split("-")[0] ?? ""),
  );
  const others = new Set(["policies-last-good", "nats-server"]);
  expect(named.length).toBeGreaterThan(3);
  expect(named.filter((name) => !ids.has(name) && !others.has(name))).toEqual([]);
});

test("every `weir server` flag in the operations docs exists", async () => {
  const flags = found(/(--(?:nats|policy|cluster|advertise|replica|settle|state)[a-z-]*)/g);
  const others = new Set(["--nats-monitor"]);
  expect(flags.length).toBeGreaterThan(8);
  const declared = (await PROGRAM_SCHEMAS.server())
    .flatMap((schema) => settingsOf(schema))
    .map(({ flag }) => flag);
  expect(flags.filter((flag) => !others.has(flag) && !declared.includes(flag))).toEqual([]);
});
