import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { PROGRAM_SCHEMAS } from "../../../src/apps/cli/programs/program-flags.ts";
import { type DeclaredSetting, settingsOf } from "../../../src/config/setting.ts";
import { CALLERS, type Caller, ROUTE_FIELDS } from "../../../src/core/routing/route-fields.ts";

const HEAD = `# Settings

Every setting of \`weir server\`, \`agent\`, \`gateway\` and \`kubernetes\`. [configuration.md](configuration.md) explains files, reloading and limits.
A setting with a flag is also a variable: \`--state-dir\` is \`WEIR_STATE_DIR\`. One without a flag can be set only in the file.
Durations are written like \`250ms\`, \`5s\`, \`1m30s\`, \`2h\` or \`30d\`, and lists with commas.

<!-- Generated from the schemas: npx vitest run reference.test -u -->
`;

const WORDS = { applies: "yes", ignores: "no" };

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

test("docs/settings.md lists every setting", async () => {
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
  await expect(page).toMatchFileSnapshot("../../../docs/settings.md");
});

test("docs/routes.md says what each caller does with each field", async () => {
  const callers = Object.keys(CALLERS) as Caller[];
  const rows = Object.entries(ROUTE_FIELDS).map(([field, support]) => {
    const cells = callers.map((caller) => support[caller]);
    const words = cells.map((one) => (typeof one === "string" ? WORDS[one] : one.but));
    return `| \`${field}\` | ${words.join(" | ")} |\n`;
  });
  const table = `| field | ${Object.values(CALLERS).join(" | ")} |\n|${"---|".repeat(callers.length + 1)}\n${rows.join("")}`;
  const page = readFileSync(new URL("../../../docs/routes.md", import.meta.url), "utf8");
  expect(page).toMatch(FIELD_TABLE);
  await expect(page.replace(FIELD_TABLE, table)).toMatchFileSnapshot("../../../docs/routes.md");
});
