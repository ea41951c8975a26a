import { mkdirSync, symlinkSync, writeFileSync } from "node:fs";
import { dirname, join, relative } from "node:path";
import { expect, test } from "vitest";
import { scratchFolder } from "../../../../../test/support/harness/scratch-folder.ts";
import { parseResources } from "../documents.ts";
import { readSourceFiles } from "./source-files.ts";

const TEXT = "kind: Policy\nname: süß\n";

function aFolder(files: Record<string, string | Buffer>, links: Record<string, string> = {}) {
  const root = scratchFolder();
  for (const [name, content] of Object.entries(files)) {
    mkdirSync(dirname(join(root, name)), { recursive: true });
    writeFileSync(join(root, name), content);
  }
  for (const [name, target] of Object.entries(links)) symlinkSync(target, join(root, name));
  return join(root, "mesh");
}

test("readSourceFiles reads each YAML file of a folder once, even if links lead to it again", () => {
  const names = [
    "mesh/a.YAML",
    "mesh/.b.yaml",
    "mesh/c.Schema.json",
    "mesh/LICENSE",
    "common/d.yml",
  ];
  const folder = aFolder(Object.fromEntries(names.map((name) => [name, TEXT])), {
    "mesh/loop": ".",
    "mesh/notes.txt": "gone",
    "mesh/same.yaml": "a.YAML",
    "mesh/shared": "../common",
  });
  const paths = readSourceFiles(folder, 1).map(({ path }) => relative(folder, path));
  expect(paths).toEqual(["a.YAML", "shared/d.yml"]);
});

test.each(["shared", "b.yaml"])("readSourceFiles names the broken link %s in its error", (name) => {
  const folder = aFolder({ "mesh/a.yaml": TEXT }, { [`mesh/${name}`]: "gone" });
  expect(() => readSourceFiles(folder, 1)).toThrow(`${name} is a link to something that does not`);
});

const wide = (text: string) => Buffer.from(text, "utf16le");
const textOf = (bytes: Buffer) => readSourceFiles(aFolder({ "mesh/a.yaml": bytes }), 1)[0]?.text;

test("readSourceFiles decodes UTF-16 in both byte orders, with and without a BOM", () => {
  const forms = [`\uFEFF${TEXT}`, TEXT].flatMap((text) => [wide(text), wide(text).swap16()]);
  expect(forms.map(textOf)).toEqual([TEXT, TEXT, TEXT, TEXT]);
});

test.each([
  [Buffer.from("fffe00006b000000", "hex"), "UTF-32; save it as UTF-8"],
  [wide(`\uFEFF${TEXT}`).subarray(0, -1), "ends within a character"],
])("readSourceFiles explains why a file cannot be decoded", (bytes, why) => {
  expect(() => textOf(bytes)).toThrow(why);
});

test.each([
  ["gateway.networking.k8s.io/v1", "HTTPRoute", /Kubernetes \("HTTPRoute"\).*`weir kubernetes`/],
  ["v1", "Service", /Kubernetes \("Service"\).*kubectl$/],
  ["weir/v1", "Route", /name: is missing/],
])(
  "parseResources rejects a Kubernetes-style document with apiVersion %s, and gives the reason",
  (apiVersion, kind, why) => {
    const text = JSON.stringify({ apiVersion, kind, metadata: { name: "shop" }, spec: {} });
    expect(() => parseResources([{ path: "k.yaml", text }], [], "default")).toThrow(why);
  },
);
