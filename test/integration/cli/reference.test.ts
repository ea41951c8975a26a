import type { Command, Option } from "commander";
import { expect, test } from "vitest";
import { CONNECTION_HELP_GROUP } from "../../../src/apps/cli/connection.ts";
import { commandPath, examplesText } from "../../../src/apps/cli/help/help.ts";
import { groupSettings, INTERNAL_GROUP } from "../../../src/apps/cli/help/setting-groups.ts";
import { PROGRAM_SCHEMAS } from "../../../src/apps/cli/programs/program-flags.ts";
import { COMMAND_GROUPS } from "../../../src/apps/cli/verbs.ts";
import { type DeclaredSetting, settingsOf } from "../../../src/shared/config/setting.ts";
import { readSnapshotLines } from "../../compat/snapshot.ts";
import { commandTree, fullCommandParser } from "../../support/cli/command-tree.ts";
import { declaredMetrics } from "../../support/telemetry/declared-metrics.ts";

const HEAD = `# Settings

This page lists every setting of [\`weir server\`](#weir-server), [\`weir agent\`](#weir-agent), [\`weir gateway\`](#weir-gateway) and
[\`weir kubernetes\`](#weir-kubernetes). [Configuration](configuration.md) explains settings files, reloading and limits.

- Most settings have a key in the settings file, a flag and an environment variable, for example \`stateDir\`, \`--state-dir\` and \`WEIR_STATE_DIR\`.
- A setting without a flag can be set only in the settings file.
- A setting without a key describes the instance that the agent registers, and can be set only with its flag.
- To turn off a switch that is on by default, prefix the flag with \`no-\`, as in \`--no-operations\`.
- Write durations like \`250ms\`, \`5s\`, \`1m30s\`, \`2h\` or \`30d\`. In flags and environment variables, separate list items with commas.
- Settings marked as reloadable take effect on SIGHUP. All other settings require a restart.

<!-- Generated from the schemas: npx vitest run reference.test -u -->
`;

const PROGRAMS = ["server", "agent", "gateway", "kubernetes"] as const;

const INTERNAL_NOTE =
  "Sidecar injection sets the `sidecar` settings for agents in Kubernetes pods. `weir agent --help` does not list their flags.\n\n";

const cell = (text: string) => text.replaceAll("|", "\\|");
const code = (text: string) => (text === "" ? "" : `\`${cell(text)}\``);

function row(
  { name, flag, value, help, default: shown, isLive }: DeclaredSetting,
  hasKey: boolean,
) {
  const cells = [
    code(hasKey ? name : ""),
    code(`${flag} ${value}`.trim()),
    cell(shown),
    cell(help),
    isLive ? "yes" : "",
  ];
  return `| ${cells.join(" | ")} |\n`;
}

test("docs/reference/settings.md lists every setting", async () => {
  let page = HEAD;
  for (const name of PROGRAMS) {
    const bySchema = (await PROGRAM_SCHEMAS[name]()).map(settingsOf);
    // The keys of the settings file come only from the last schema.
    const inFile = new Set(bySchema.at(-1));
    page += `\n## weir ${name}\n`;
    for (const [title, settings] of groupSettings(name, bySchema.flat())) {
      page += `\n### ${title} settings\n\n${title === INTERNAL_GROUP ? INTERNAL_NOTE : ""}`;
      page += "| key | flag | default | meaning | reloadable |\n|---|---|---|---|---|\n";
      page += settings.map((one) => row(one, inFile.has(one))).join("");
    }
  }
  await expect(page).toMatchFileSnapshot("../../../docs/reference/settings.md");
});

const COMMANDS_HEAD = `# Commands

This page lists every command with its examples, arguments and flags. \`weir COMMAND --help\` prints the same information.
The [command line guide](../tasks/command-line.md) explains output formats, exit codes and failover between replicas.

<!-- Generated from the parser: npx vitest run reference.test -u -->
`;

/** Outside code, Markdown takes `<name>` for a tag. */
const prose = (text: string) => cell(text).replaceAll("<", "\\<").replaceAll("\n", " ");

const table = (rows: readonly string[]) =>
  rows.length === 0 ? "" : `\n| argument or flag | meaning |\n|---|---|\n${rows.join("")}`;

const shell = (text: string) => `\n\`\`\`sh\n${text}\n\`\`\`\n`;

const isConnection = (option: Option) => option.helpGroupHeading === CONNECTION_HELP_GROUP;

/** The rows of the selected flags, in the order of the help. */
function flagRows(command: Command, isSelected: (option: Option) => boolean): string[] {
  const help = command.createHelp();
  const options = help
    .visibleOptions(command)
    .filter((one) => one.long !== "--help" && isSelected(one));
  const groups = help.groupItems(options, options, (one) => one.helpGroupHeading ?? "Options:");
  return [...groups.values()]
    .flat()
    .map((one) => `| ${code(one.flags)} | ${prose(help.optionDescription(one))} |\n`);
}

function section(command: Command): string {
  const help = command.createHelp();
  const path = commandPath(command);
  const hasSettings = PROGRAMS.some(
    (name) => path === `weir ${name}` || path === `weir config ${name}`,
  );
  const isOwn = (option: Option) =>
    hasSettings ? /^(config|output)/.test(option.name()) : !isConnection(option);
  const rows = [
    ...help
      .visibleArguments(command)
      .map((one) => `| ${code(one.name())} | ${prose(help.argumentDescription(one))} |\n`),
    ...flagRows(command, isOwn),
  ];
  return [
    `\n### ${path}\n\n${code(`${path} ${command.usage()}`.trim())}: ${prose(command.description())}.\n`,
    shell(examplesText(command)),
    table(rows),
    command.options.some(isConnection) &&
      `\n${code(path)} also accepts the [connection flags](#connection-flags).\n`,
    hasSettings &&
      `\nThe [settings reference](settings.md#weir-${command.name()}) lists the other flags of ${code(path)}.\n`,
  ]
    .filter(Boolean)
    .join("");
}

test("docs/reference/commands.md lists every command with its examples and flags", async () => {
  const program = await fullCommandParser();
  const named = (name: string) => program.commands.find((one) => one.name() === name) as Command;
  let index = "\n| task | commands |\n|---|---|\n";
  let sections = "";
  for (const [task, verbs] of Object.entries(COMMAND_GROUPS)) {
    const names = verbs.filter(({ description }) => description !== "").map(({ name }) => name);
    index += `| ${task} | ${names.map((name) => `[${name}](#weir-${name})`).join(", ")} |\n`;
    sections += `\n## ${task}\n${names.map(named).flatMap(commandTree).map(section).join("")}`;
  }
  const connection = `\n## Connection flags\n${table(flagRows(named("members"), isConnection))}`;
  const page = COMMANDS_HEAD + shell(examplesText(program)) + index + sections + connection;
  await expect(page).toMatchFileSnapshot("../../../docs/reference/commands.md");
});

const METRICS_HEAD = `# Metrics

Each program serves \`/metrics\` on its admin port, in the text format of Prometheus. The [monitoring guide](../tasks/monitoring.md) covers
scraping, alerts and dashboards. Metrics of an unused feature may be absent. For example, a standalone server has no cluster or NATS metrics.

<!-- Generated from the sources: npx vitest run reference.test -u -->
`;

test("docs/reference/metrics.md lists every metric", async () => {
  const programs = {
    server: declaredMetrics("src/apps/control-plane"),
    agent: declaredMetrics("src/apps/agent"),
    kubernetes: declaredMetrics("src/apps/kubernetes"),
  };
  let page = METRICS_HEAD;
  for (const [program, metrics] of Object.entries(programs)) {
    const rows = metrics.map(
      ({ name, type, labels, help }) =>
        `| ${code(name)} | ${type} | ${labels.map(code).join(", ")} | ${prose(help)} |\n`,
    );
    const title = program === "agent" ? "agent and gateway" : program;
    page += `\n## weir ${title}\n\n| metric | type | labels | meaning |\n|---|---|---|---|\n${rows.join("")}`;
  }
  await expect(page).toMatchFileSnapshot("../../../docs/reference/metrics.md");

  // Check that the metrics found in the source include all metrics recorded from running programs.
  const read = Object.entries(programs).flatMap(([program, metrics]) =>
    metrics.flatMap(({ name, type, labels }) => [
      `source | ${name}`,
      `${program} | ${name}: ${type}`,
      ...labels.map((label) => `${program} | ${name}{${label}}`),
    ]),
  );
  const seen = readSnapshotLines("metrics").filter(
    (line) => !/_(bucket|sum|count)\{|_route$/.test(line),
  );
  // The recorded metrics also contain the name prefixes that programs pass to `writeConnectionMetrics`.
  const known = [...read, "source | weir_agent", "source | weir_service"];
  expect(seen.filter((line) => !known.includes(line))).toEqual([]);
});
