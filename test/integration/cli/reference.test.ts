import { readFileSync } from "node:fs";
import { Command } from "commander";
import { expect, test, vi } from "vitest";
import { PROGRAM_SCHEMAS } from "../../../src/apps/cli/programs/program-flags.ts";
import { VERB_GROUPS } from "../../../src/apps/cli/verbs.ts";
import { type DeclaredSetting, settingsOf } from "../../../src/config/setting.ts";
import { CALLERS, type Caller, ROUTE_FIELDS } from "../../../src/core/routing/route-fields.ts";
import { recorded } from "../../compat/snapshot.ts";
import { declaredMetrics } from "../../support/declared-metrics.ts";
import { FakeCli } from "../../support/fake-cli.ts";

const HEAD = `# Settings

Every setting of \`weir server\`, \`agent\`, \`gateway\` and \`kubernetes\`. [configuration.md](configuration.md) explains files, reloading and limits.
A setting with a flag is also a variable: \`--state-dir\` is \`WEIR_STATE_DIR\`. One without a flag can be set only in the file.
Durations are written like \`250ms\`, \`5s\`, \`1m30s\`, \`2h\` or \`30d\`, and lists with commas.

<!-- Generated from the schemas: npx vitest run reference.test -u -->
`;

const WORDS = { applies: "yes", ignores: "no", closes: "rejects requests" };

const FIELD_TABLE = /^\| field \| agent.*\n(\|.*\n)+/m;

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
  ];
  return `| ${cells.join(" | ")}${isLive ? ". A reload applies it" : ""} |\n`;
}

test("docs/reference/settings.md lists every setting", async () => {
  let page = HEAD;
  for (const name of ["server", "agent", "gateway", "kubernetes"] as const) {
    const schemas = await PROGRAM_SCHEMAS[name]();
    // All but the last are flags only.
    const rows = schemas.flatMap((schema) =>
      settingsOf(schema).map((one) => row(one, schema === schemas.at(-1))),
    );
    const note =
      schemas.length > 1 ? "The first flags describe one instance, and are no variables.\n\n" : "";
    page += `\n## weir ${name}\n\n${note}| key | flag | default | meaning |\n|---|---|---|---|\n${rows.join("")}`;
  }
  await expect(page).toMatchFileSnapshot("../../../docs/reference/settings.md");
});

test("docs/tasks/routes.md says what each caller does with each field", async () => {
  const callers = Object.keys(CALLERS) as Caller[];
  const rows = Object.entries(ROUTE_FIELDS).map(([field, support]) => {
    const cells = callers.map((caller) => support[caller]);
    const words = cells.map((one) => (typeof one === "string" ? WORDS[one] : one.but));
    return `| \`${field}\` | ${words.join(" | ")} |\n`;
  });
  const table = `| field | ${Object.values(CALLERS).join(" | ")} |\n|${"---|".repeat(callers.length + 1)}\n${rows.join("")}`;
  const page = readFileSync(new URL("../../../docs/tasks/routes.md", import.meta.url), "utf8");
  expect(page).toMatch(FIELD_TABLE);
  await expect(page.replace(FIELD_TABLE, table)).toMatchFileSnapshot(
    "../../../docs/tasks/routes.md",
  );
});

const COMMANDS_HEAD = `# Commands

Every command with its arguments and flags, as \`weir help COMMAND\` prints them. [command-line.md](../tasks/command-line.md) explains output, exit codes and failover.

<!-- Generated from the parser: npx vitest run reference.test -u -->
`;

/** `weir completion` defines every command. */
async function wholeProgram(): Promise<Command> {
  const parse = vi.spyOn(Command.prototype, "parseAsync").mockReturnThis();
  try {
    await new FakeCli().run("completion bash");
    return parse.mock.contexts[0] as Command;
  } finally {
    parse.mockRestore();
  }
}

/** Outside code, Markdown takes `<name>` for a tag. */
const prose = (text: string) => cell(text).replaceAll("<", "\\<").replaceAll("\n", " ");

const table = (rows: readonly string[]) =>
  rows.length === 0 ? "" : `\n| argument or flag | meaning |\n|---|---|\n${rows.join("")}`;

function flagRows(command: Command): string[] {
  const help = command.createHelp();
  return command.options
    .filter(({ hidden }) => !hidden)
    .map((option) => {
      const need = option.mandatory ? " (required)" : "";
      return `| ${code(option.flags)} | ${prose(help.optionDescription(option))}${need} |\n`;
    });
}

/** @param shared the rows of the connection flags */
function section(command: Command, path: string, shared: readonly string[]): string {
  const help = command.createHelp();
  const children = command.commands.filter((child) => !child.name().startsWith("__"));
  const flags = flagRows(command);
  const connects = shared.every((one) => flags.includes(one));
  const hasSettings = ["server", "agent", "gateway", "kubernetes"].some(
    (name) => path === `weir ${name}` || path === `weir config ${name}`,
  );
  const described = command.registeredArguments.filter(({ description }) => description !== "");
  const rows = [
    ...described.map(
      (one) => `| ${code(one.name())} | ${prose(help.argumentDescription(one))} |\n`,
    ),
    ...flags.filter((one) => !hasSettings && !(connects && shared.includes(one))),
  ];
  const sentences = [
    `${code(`${path} ${command.usage()}`.trim())}: ${prose(command.description())}.`,
    connects && "It takes the [connection flags](#connection-flags).",
    hasSettings && `Its flags are [settings](settings.md#weir-${command.name()}).`,
  ];
  const own = `\n### ${path}\n\n${sentences.filter(Boolean).join(" ")}\n${table(rows)}`;
  return own + children.map((child) => section(child, `${path} ${child.name()}`, shared)).join("");
}

test("docs/reference/commands.md lists every command with its flags", async () => {
  const { commands } = await wholeProgram();
  const named = (name: string) => commands.find((one) => one.name() === name) as Command;
  const ofMembers = flagRows(named("members"));
  const shared = flagRows(named("register")).filter((one) => ofMembers.includes(one));
  let page = `${COMMANDS_HEAD}\n## Connection flags\n${table(shared)}`;
  for (const [task, verbs] of Object.entries(VERB_GROUPS)) {
    const shown = verbs.filter(({ description }) => description !== "");
    page += `\n## ${task}\n${shown.map(({ name }) => section(named(name), `weir ${name}`, shared)).join("")}`;
  }
  await expect(page).toMatchFileSnapshot("../../../docs/reference/commands.md");
});

const METRICS_HEAD = `# Metrics

Each program serves \`/metrics\` on its admin port, in the text format of Prometheus. [operating.md](../tasks/operating.md#monitoring) shows how to scrape
them, and has alerts and dashboards. A metric of a feature that is not in use may be absent: a single server has none of the cluster and the bus.

<!-- Generated from the sources: npx vitest run reference.test -u -->
`;

test("docs/reference/metrics.md lists every metric", async () => {
  const programs = {
    server: declaredMetrics("src/apps/control-plane", "weir_route"),
    agent: declaredMetrics("src/apps/agent", "weir_agent_route"),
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

  // What running programs have shown proves that the sources were read correctly.
  const read = Object.entries(programs).flatMap(([program, metrics]) =>
    metrics.flatMap(({ name, type, labels }) => [
      `source | ${name}`,
      `${program} | ${name}: ${type}`,
      ...labels.map((label) => `${program} | ${name}{${label}}`),
    ]),
  );
  const seen = recorded("metrics").filter((line) => !/_(bucket|sum|count)\{|_route$/.test(line));
  expect(seen.filter((line) => !read.includes(line))).toEqual([]);
});
