import * as fc from "fast-check";
import { expect, test } from "vitest";
import type { z } from "zod";
import { agentConfigFrom } from "../../../src/apps/agent/config.ts";
import { alarmSettingsSchema } from "../../../src/apps/control-plane/alarms/settings.ts";
import { ANY_ENTRY, childSchemasOf } from "../../../src/shared/config/schema-shape.ts";
import { MeshError } from "../../../src/shared/core/mesh-error.ts";
import {
  FREE_MAPPINGS,
  VALID_DOCUMENTS,
  type ValidDocument,
} from "../../support/cli/valid-documents.ts";
import { PROPERTY_SEED } from "../../support/harness/property-seed.ts";

type Path = readonly string[];
type Mapping = Record<string, unknown>;

const SEEDED = { seed: PROPERTY_SEED, numRuns: 50, unbiased: true };
const VALIDATOR_WORDING = /Invalid |Too (small|big)|Unrecognized|undefined|\[object|must be set\b/;
const EXPECTATION = /must|needs|write|one of|\b(add|set|give|use|name)\b/;

/** Returns one line per violation, with list indexes written as in `rules.0.name`. */
function messagesOf({ read }: Pick<ValidDocument, "read">, content: unknown): string {
  try {
    read(JSON.stringify(content));
    return "";
  } catch (error) {
    if (!(error instanceof MeshError)) throw error;
    const lines = (error.detail.violations ?? []).map(
      ({ field, description }) => `${field.replace(/\[(\d+)\]/g, ".$1")}: ${description}`,
    );
    expect(lines.join()).not.toMatch(VALIDATOR_WORDING);
    return lines.join("\n") || error.message;
  }
}

function keyPathsOf(value: unknown, parent: Path = []): Path[] {
  if (typeof value !== "object" || value === null) return [];
  const hasFixedKeys = !Array.isArray(value) && !FREE_MAPPINGS.includes(parent.at(-1) ?? "");
  return Object.entries(value).flatMap(([key, child]) => [
    ...(hasFixedKeys ? [[...parent, key]] : []),
    ...keyPathsOf(child, [...parent, key]),
  ]);
}

/** A copy of a document from which one key is removed, so that a mistake can put it back wrongly. */
interface Edit {
  readonly path: Path;
  readonly key: string;
  readonly value: unknown;
  /** A random number for the mistake's own choices. */
  readonly draw: number;
  readonly original: object;
  put(parent: Path, key: string, value: unknown): void;
  messages(): string;
}

const mappingAt = (root: unknown, path: Path): Mapping =>
  path.reduce((at, step) => at[step] as Mapping, root as Mapping);

const MISTAKES: Readonly<Record<string, (edit: Edit) => void>> = {
  misspelt({ path, key, value, draw, put, messages }) {
    const at = draw % key.length;
    const typo = `${key.slice(0, at)}q${key.slice(at)}`;
    put(path.slice(0, -1), typo, value);
    expect(messages()).toMatch(
      new RegExp(`${path.slice(0, -1).join(".")}.*${typo}.* did you mean "?${key}\\b`),
    );
  },
  misplaced({ path, key, value, original, put, messages }) {
    // Wrong indentation moves a key into the enclosing mapping.
    const owner = keyPathsOf(original).findLast((one) => path.join().startsWith(`${one.join()},`));
    if (owner === undefined) return;
    put(owner.slice(0, -1), key, value);
    const unknown = messages()
      .split("\n")
      .find((line) => /is not a (setting|field)/.test(line));
    // Some keys are valid in both places.
    if (unknown !== undefined)
      expect(unknown).toMatch(new RegExp(`${key}.* move it .*(${owner.at(-1)}|another mapping)`));
  },
  missing({ path, key, messages }) {
    const text = messages();
    // An optional key may be left out.
    if (text === "") return;
    expect(text).toContain(path.slice(0, -1).join("."));
    expect(text).toContain(key.replace(/s$/, ""));
    expect(text).toMatch(EXPECTATION);
  },
  "wrong type"({ path, key, value, draw, put, messages }) {
    const wrong: unknown[] = [[[[]]]];
    if (value?.constructor !== Object) wrong.push({ a: [] });
    if (typeof value !== "string" && !Array.isArray(value)) wrong.push("some text");
    put(path.slice(0, -1), key, wrong[draw % wrong.length]);
    expect(messages()).toMatch(new RegExp(`${path.join(".")}.*: .*(${EXPECTATION.source})`));
    expect(messages()).not.toContain("is missing;");
  },
};

test.each(VALID_DOCUMENTS)(
  "the message about one mistake in $name names the place and what is expected",
  async (document) => {
    const original = document.content;
    expect(messagesOf(document, original)).toBe("");
    const mistakes = fc.constantFrom(...Object.keys(MISTAKES));
    const property = fc.property(
      mistakes,
      fc.constantFrom(...keyPathsOf(original)),
      fc.nat(),
      (mistake, path, draw) => {
        const copy: unknown = JSON.parse(JSON.stringify(original));
        const [parent, key] = [mappingAt(copy, path.slice(0, -1)), path.at(-1) ?? ""];
        const value = parent[key];
        delete parent[key];
        const put: Edit["put"] = (at, name, given) =>
          Object.assign(mappingAt(copy, at), { [name]: given });
        MISTAKES[mistake]?.({
          path,
          key,
          value,
          draw,
          original,
          put,
          messages: () => messagesOf(document, copy),
        });
      },
    );
    await fc.assert(property, SEEDED);
  },
);

/** Returns, for each field of a schema, a document that has only this value in that field. */
function documentsWith(value: unknown, schema: z.ZodType): unknown[] {
  return childSchemasOf(schema).flatMap(([step, child]) =>
    [value, ...documentsWith(value, child)].map((inner) =>
      step === ANY_ENTRY ? [inner] : { [step]: inner },
    ),
  );
}

test.each(VALID_DOCUMENTS.filter(({ schema }) => schema))(
  "every field of $name explains a value of the wrong type",
  (document) => {
    for (const content of documentsWith([[[{}]]], document.schema as z.ZodType))
      expect.soft(messagesOf(document, content), JSON.stringify(content)).toMatch(EXPECTATION);
  },
);

const readAgent = (fileText: string) => agentConfigFrom({ flags: {}, env: {}, fileText });

test.each([
  [{ port: 8080 }, /^port: is not a setting; move it .*into an entry of instances/],
  [
    { instances: [{ service: "web", address: "10.0.0.5:8080" }] },
    /^instances.0.address: .*"port: 8080"$/,
  ],
  [{ instances: [{ service: "web", port: 1, health: "/" }] }, /allowed here are .*probe/],
  [{ instances: [{ service: "web" }] }, /^instances.0.port: is missing/],
  [{ instances: [{ service: "shop_web", port: 1 }] }, /a-z, 0-9/],
  [
    { instances: [{ service: "web", ports: [{ port: 1 }, { name: "b", port: 2 }] }] },
    /^instances.0.ports.0.name: is missing/,
  ],
])("the agent's settings %j get advice about the actual mistake", (content, expected) => {
  expect(messagesOf({ read: readAgent }, content)).toMatch(expected);
});

test("an instance's only port needs no name", () => {
  const { instances } = readAgent(
    "instances: [{ service: web, ports: [{ port: 1, protocol: grpc }] }]",
  );
  expect(instances[0]?.instance.ports).toEqual([{ name: "http", port: 1, protocol: "grpc" }]);
});

test("mistakes in email settings get examples that suit email", () => {
  const { error } = alarmSettingsSchema.safeParse({
    email: { server: "mail", from: "x", to: "root" },
  });
  expect(error?.message).toMatch(/smtp.example.com:587.*must be an email address/s);
});
