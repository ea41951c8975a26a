import { expect, test } from "vitest";
import { z } from "zod";
import { flagField, wordsField } from "./fields.ts";
import { parseSettings } from "./parse-settings.ts";
import { parseDocuments } from "./yaml-documents.ts";

const entry = z.strictObject({
  port: z.number(),
  metadata: z.record(z.string(), z.string()).default({}),
});
const schema = z.object({
  id: z.string().default(""),
  on: flagField.default(false),
  names: wordsField.default([]),
  entries: z.array(entry).default([]),
});

const parse = (text: string) =>
  parseSettings(schema, { flags: {}, env: {}, file: { path: "a.yaml", text } }).settings;

test.each(["1.10", "1234e56", "007", "0x1F", "True", ".inf", "12345678901234567890"])(
  "the unquoted value %s is kept verbatim where the schema expects a string",
  (text) => {
    const settings = parse(
      `id: ${text}\nnames: ${text}\nentries: [{ port: 1, metadata: { ${text}: ${text} } }]`,
    );
    expect(settings).toMatchObject({
      id: text,
      names: [text],
      entries: [{ metadata: { [text]: text } }],
    });
  },
);

test("quoted numbers and booleans, as templates write them, are converted", () => {
  expect(parse('on: "yes"\nentries: [{ port: "8080" }]')).toMatchObject({
    on: true,
    entries: [{ port: 8080 }],
  });
  expect(() => parse('entries: [{ port: "80a" }]')).toThrow("a.yaml:1: entries[0].port");
});

test("each use of a YAML anchor gets the type expected at its position, and mappings can be merged", () => {
  const { entries } = parse(
    "entries:\n- &one { port: &p 80, metadata: { p: *p } }\n- { <<: *one, port: 81 }",
  );
  expect(entries).toEqual([80, 81].map((port) => ({ port, metadata: { p: "80" } })));
});

test.each(["\r", "\r\n", "\n"])("a YAML file may use the line ending %j", (end) => {
  expect(parse(["\ufeff# first", "id: a", "on: true", ""].join(end))).toMatchObject({
    id: "a",
    on: true,
  });
  expect(() => parse(["# first", "id: a", "of: true"].join(end))).toThrow("a.yaml:3: of");
});

test("each YAML document's values are converted to the types of that document's kind", () => {
  const kinds = z.discriminatedUnion("kind", [
    z.object({ kind: z.literal("a"), value: z.number() }),
    z.object({ kind: z.literal("b"), value: z.string() }),
  ]);
  const kind = { name: "a thing", schema: kinds, fields: [], example: "" };
  const text = 'kind: a\nvalue: "1.10"\n---\nkind: b\nvalue: 1.10';
  const values = parseDocuments("a.yaml", text, kind, ({ value }) => ({
    result: value,
    violations: [],
  }));
  expect(values).toEqual([1.1, "1.10"]);
});

const chain = Array.from({ length: 40 }, (_, i) => `a${i + 1}: &a${i + 1} [*a${i}]`).join("\n");

test.each([
  ["a long file", `# ${"é".repeat(2 ** 19)}`, "larger than 1 MiB"],
  ["deep brackets", `id: ${"[".repeat(50_000)}`, "more than 32 levels"],
  ["deep dashes", `id:\n${"- ".repeat(50_000)}a`, "more than 32 levels"],
  ["deep aliases", `a0: &a0 []\n${chain}`, "more than 32 levels"],
  ["an alias of itself", "id: &a [*a]", "has no anchor"],
  ["a repeated key", "id: a\nid: b", "a.yaml:2:1 is not YAML: keys must be unique"],
  ["two documents", "id: a\n---\nid: b", "several documents"],
  ["an unfilled template", "id: {{ name }}", "put a template's {{ }} in quotes"],
  ["a Markdown fence", "```yaml\nid: a\n```", "remove the Markdown fences"],
  ["a no-break space", "id:\u00a0a\nname: b", "a.yaml:1:1 is not YAML: the line has a no-break"],
  ["stray commas", `id: [${",".repeat(10_000)}]`, "is not YAML"],
])("YAML with %s is rejected with a specific error", (_name, text, says) => {
  expect(() => parse(text)).toThrow(says);
});

test("thousands of unknown keys give a short error", () => {
  const text = Array.from({ length: 3_000 }, (_, i) => `${"k".repeat(200)}${i}: 1`).join("\n");
  expect(() => parse(text)).toThrow(/^.{0,5000}and 2980 more; only the first 20 are shown$/s);
});
