import { readdirSync, readFileSync } from "node:fs";
import { basename } from "node:path";
import {
  createFileRegistry,
  type DescEnum,
  type DescField,
  type DescFile,
  type DescMessage,
  type DescMethod,
  type DescService,
  fromBinary,
  ScalarType,
} from "@bufbuild/protobuf";
import { nestedTypes } from "@bufbuild/protobuf/reflect";
import { FileDescriptorProtoSchema, FileDescriptorSetSchema } from "@bufbuild/protobuf/wkt";
import { expect, test } from "vitest";

const REFERENCE = "../../../docs/reference/grpc-api";

const GENERATED =
  "<!-- Generated from the proto files: npm run generate && npx vitest run api-reference.test -u -->";

const INTRODUCTION = `This reference describes every service, method and message of the package \`weir.v1\`. For working examples, see the
[gRPC API guide](../start/grpc-api.md) and [writing an agent](../tasks/writing-an-agent.md).

The full name of a method has the form \`weir.v1.RegistryService/Register\`. The server supports gRPC reflection, so grpcurl needs no proto files.
In JSON, a duration is a string of seconds such as \`"15s"\`, a timestamp follows RFC 3339, bytes use base64, and 64-bit integers are strings.`;

const STREAMING = {
  unary: "unary",
  server_streaming: "server streaming",
  client_streaming: "client streaming",
  bidi_streaming: "bidirectional streaming",
};

const LISTED_FIRST = ["registry", "discovery"];

const stem = (file: DescFile) => basename(file.name);
const rank = (file: DescFile) => [...LISTED_FIRST, stem(file)].indexOf(stem(file));

const image = readFileSync(new URL("../../../src/gen/weir.binpb", import.meta.url));
const FILES = [...createFileRegistry(fromBinary(FileDescriptorSetSchema, image)).files]
  .filter(({ proto }) => proto.package === "weir.v1")
  .sort((a, b) => rank(a) - rank(b) || a.name.localeCompare(b.name, "en"));

/** Follows the path of a source location, which alternates field numbers and list indexes. */
function descriptorAt(parent: unknown, schema: DescMessage, path: number[]): unknown {
  if (path.length === 0) return parent;
  const [number, index, ...rest] = path;
  const field = schema.fields.find((candidate) => candidate.number === number);
  if (field?.fieldKind !== "list" || !field.message || index === undefined) return undefined;
  const list = (parent as Record<string, unknown[]>)[field.localName];
  return descriptorAt(list?.[index], field.message, rest);
}

const COMMENTS = new Map(
  FILES.flatMap(({ proto }) =>
    (proto.sourceCodeInfo?.location ?? []).map(({ path, leadingComments }) => [
      descriptorAt(proto, FileDescriptorProtoSchema, path),
      leadingComments.replace(/^ /gm, "").trim(),
    ]),
  ),
);

/** Returns the element's comment as Markdown, and throws if the element has no comment. */
function comment(element: { proto: unknown }): string {
  const text = COMMENTS.get(element.proto);
  if (!text) throw new Error(`${element} has no comment`);
  // Outside code spans, Markdown would treat `<name>` as an HTML tag.
  return text.replace(/`[^`]*`|</g, (match) => (match === "<" ? "\\<" : match));
}

const summary = (element: { proto: unknown }) => comment(element).replace(/\.\s[\s\S]*/, ".");
const code = (text: string) => `\`${text}\``;
const page = (...blocks: string[]) => `${blocks.join("\n\n")}\n`;
const section = (title: string, blocks: string[]) =>
  blocks.length === 0 ? [] : [`## ${title}`, ...blocks];

function table(head: string[], rows: string[][]): string {
  const line = (cells: string[]) =>
    `| ${cells.map((cell) => cell.replaceAll("|", "\\|").replace(/\s+/g, " ")).join(" | ")} |`;
  return [line(head), `|${"---|".repeat(head.length)}`, ...rows.map(line)].join("\n");
}

const title = (type: DescMessage | DescEnum) => type.typeName.replace("weir.v1.", "");
const link = (heading: string, path: string) =>
  `[${heading}](${path}#${heading.toLowerCase().replaceAll(".", "")})`;

function typeLink(type: DescMessage | DescEnum, from: DescFile): string {
  if (!FILES.includes(type.file)) return code(type.typeName);
  return link(title(type), type.file === from ? "" : `${stem(type.file)}.md`);
}

function fieldType(field: DescField): string {
  const scalar = (type: ScalarType) => ScalarType[type].toLowerCase();
  const named = field.message ?? field.enum;
  const type = named ? typeLink(named, field.parent.file) : scalar(field.scalar as ScalarType);
  if (field.fieldKind === "map") return `map from ${scalar(field.mapKey)} to ${type}`;
  if (field.fieldKind === "list") return `repeated ${type}`;
  if (field.oneof) return `${type} (oneof ${code(field.oneof.name)})`;
  return field.proto.proto3Optional ? `optional ${type}` : type;
}

function methodBlocks(method: DescMethod): string[] {
  const { parent, name, methodKind, input, output } = method;
  const signature = [
    `- Method: ${code(`${parent.typeName}/${name}`)} (${STREAMING[methodKind]})`,
    `- Request: ${typeLink(input, parent.file)}`,
    `- Response: ${typeLink(output, parent.file)}`,
  ];
  return [`### ${name}`, comment(method), signature.join("\n")];
}

function messageBlocks(message: DescMessage): string[] {
  const rows = message.fields.map((field) => [
    code(field.name),
    code(field.jsonName),
    fieldType(field),
    comment(field),
  ]);
  return [
    `### ${title(message)}`,
    comment(message),
    rows.length === 0
      ? "This message has no fields."
      : table(["field", "JSON name", "type", "description"], rows),
    ...message.oneofs.map((oneof) => `Oneof ${code(oneof.name)}: ${comment(oneof)}`),
  ];
}

function enumBlocks(type: DescEnum): string[] {
  const rows = type.values.map((value) => [code(value.name), `${value.number}`, comment(value)]);
  return [`### ${title(type)}`, comment(type), table(["value", "number", "description"], rows)];
}

function filePage(file: DescFile): string {
  const types = [...nestedTypes(file)];
  return page(
    `# gRPC API: ${stem(file)}`,
    `This page describes [${code(file.proto.name)}](../../../proto/${file.proto.name}). The [API index](../grpc-api.md) lists all services.`,
    GENERATED,
    ...file.services.flatMap((service) =>
      section(service.name, [comment(service), ...service.methods.flatMap(methodBlocks)]),
    ),
    ...section("Messages", types.filter((type) => type.kind === "message").flatMap(messageBlocks)),
    ...section("Enums", types.filter((type) => type.kind === "enum").flatMap(enumBlocks)),
  );
}

function indexBlocks(service: DescService): string[] {
  const rows = service.methods.map((method) => [
    link(method.name, `grpc-api/${stem(service.file)}.md`),
    STREAMING[method.methodKind],
    summary(method),
  ]);
  return section(service.name, [summary(service), table(["method", "kind", "description"], rows)]);
}

test("docs/reference/grpc-api.md lists every service and method", async () => {
  const pages = FILES.map((file) => `- [${stem(file)}](grpc-api/${stem(file)}.md)`);
  await expect(
    page(
      "# gRPC API reference",
      INTRODUCTION,
      GENERATED,
      ...FILES.flatMap(({ services }) => services.flatMap(indexBlocks)),
      ...section("Messages and enums", ["Each proto file has its own page.", pages.join("\n")]),
    ),
  ).toMatchFileSnapshot(`${REFERENCE}.md`);
});

for (const file of FILES) {
  test(`the reference describes every element of ${file.proto.name}`, async () => {
    const text = filePage(file);
    // A repeated heading would make links to its anchor ambiguous.
    const headings = text.toLowerCase().match(/(?<=^#+ ).*/gm) ?? [];
    expect(headings).toEqual([...new Set(headings)]);
    await expect(text).toMatchFileSnapshot(`${REFERENCE}/${stem(file)}.md`);
  });
}

test("every page of the API reference has a proto file", () => {
  const expected = FILES.map((file) => `${stem(file)}.md`);
  const found = readdirSync(new URL(REFERENCE, import.meta.url));
  expect(found.filter((name) => !expected.includes(name))).toEqual([]);
});
