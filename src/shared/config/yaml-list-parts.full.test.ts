import { expect, test } from "vitest";
import { z } from "zod";
import { parseDocuments } from "./yaml-documents.ts";
import { PART_LENGTH, readYaml, readYamlEntries } from "./yaml-reader.ts";

/** Makes the entry that holds it the last one of a part. */
const LONG = "x".repeat(PART_LENGTH);
const BIG = `{"long": "${LONG}"}`;

function outcomeOf(read: () => unknown): unknown {
  try {
    return read();
  } catch (error) {
    return (error as Error).message;
  }
}

test.each([
  ["numbers", `[${BIG},\n{"a": 12345678901234567890123, "b": 1.10},\n${BIG},\n{"a": 1e400}\n]`],
  ["a trailing comma", `[${BIG}, ${BIG},\n]`],
  ["scalars, pairs and nulls", `["${LONG}", a: 1, null, "${LONG}", ? b, [${BIG}], 2]`],
  ["a repeated key", `[${BIG},\n ${BIG},\n {"a": 1,\n  "a": 2}, ${BIG}, 1]`],
  ["a missing comma", `[${BIG},\n${BIG}${BIG}, 1]`],
  ["a missing comma at a line's end", `[${BIG}\n${BIG}, 1]`],
  ["two commas", `[${BIG},\n,${BIG}, 1]`],
  ["two commas at the end of a part", `[1, , #${LONG}\n, 2, 3]`],
  ["no end", `[${BIG},\n${BIG},\n${BIG}`],
  ["text after the end", `[${BIG},\n${BIG}] 1`],
  ["an anchor in an earlier part", `- &one\n  a: ${LONG}\n  # note\n- ${BIG}\n-\n- { <<: *one }\n`],
  ["an anchor of another document", `- &one ${BIG}\n- 1\n---\n- ${BIG}\n- *one\n- 2`],
  ["several documents", `a: 1\n---\n[${BIG}, 1]\n...\n---\n- ${BIG}\n- a: 2\n# end\n---\n[3]`],
  ["a wrong indentation", `- ${BIG}\n- a: 1\n b: 2\n- ${BIG}`],
  ["a missing dash", `- 1\n- - ${LONG}\n a: 1\n- 2`],
  ["a directive", `%YAML 1.1\n---\n- ${BIG}\n- a: yes\n- ${BIG}\n- a: yes`],
])("a list with %s gives the same entries, lines and errors in parts as whole", (_name, text) => {
  const whole = () =>
    [...readYaml("f", text)].flatMap(({ content, lineOf }) =>
      Array.isArray(content)
        ? content.map((entry, i) => [entry, lineOf([i, "a"])])
        : [[content, lineOf(["a"])]],
    );
  const inParts = () =>
    Array.from(readYamlEntries("f", text), ({ content, lineOf }) => [content, lineOf(["a"])]);
  expect(outcomeOf(inParts)).toEqual(outcomeOf(whole));
});

test.each([`[${BIG}, ${BIG}, ${"[".repeat(99)}`, `- ${BIG}\n- ${BIG}\n- ${"[".repeat(99)}`])(
  "the first entries of a list are read before the rest is parsed",
  (text) => {
    const entries = readYamlEntries("f", text);
    expect(entries.next().value?.content).toEqual({ long: LONG });
    expect(() => [...entries]).toThrow("more than 32 levels");
  },
);

test("a long list of other things is refused without reading all of it", () => {
  const kind = { name: "a thing", schema: z.object({ name: z.string() }), example: "" };
  const text = `[${`${BIG},`.repeat(20)} ${"[".repeat(99)}`;
  expect(() => parseDocuments("f", text, kind, (result) => ({ result, violations: [] }))).toThrow(
    /^f #1: name: is missing.*the rest of f was not read$/,
  );
});

test("one entry is limited, however large its file may be", () => {
  const doubled = Array.from({ length: 17 }, (_, n) => `- &a${n + 1} [*a${n}, *a${n}]`);
  const read = (text: string) => () => [...readYamlEntries("f", text, 128)];
  expect(read(["- &a0 1", ...doubled].join("\n"))).toThrow(
    /^f:17:\d+ has a document or list entry with more than 100000 values/,
  );
  expect(read(`[1, "${"x".repeat(2 ** 22)}"]`)).toThrow(
    "f:1:5 has a document or list entry larger than 4 MiB",
  );
});
