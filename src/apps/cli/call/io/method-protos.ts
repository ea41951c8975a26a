import { dirname, resolve } from "node:path";
import { fromBinary } from "@bufbuild/protobuf";
import {
  type DescriptorProto,
  type FieldDescriptorProto,
  FieldDescriptorProto_Type as FieldType,
  type FileDescriptorProto,
  FileDescriptorProtoSchema,
} from "@bufbuild/protobuf/wkt";
import { load } from "@grpc/proto-loader";
import { errorMessage, MeshError } from "../../../../shared/core/mesh-error.ts";

/**
 * Reads `.proto` files. Their imports are searched in every folder above them.
 *
 * @throws MeshError INVALID_ARGUMENT when a file cannot be read or parsed.
 */
export async function loadProtoDescriptors(
  paths: readonly string[],
): Promise<FileDescriptorProto[]> {
  const absolute = paths.map((path) => resolve(path));
  const includeDirs = [...new Set(absolute.flatMap(foldersAbove))];
  try {
    const definitions = await load(absolute, { keepCase: true, includeDirs });
    for (const definition of Object.values(definitions)) {
      if (!Array.isArray(definition["fileDescriptorProtos"])) continue;
      const files = definition["fileDescriptorProtos"] as readonly Buffer[];
      return withFullNames(files.map((bytes) => fromBinary(FileDescriptorProtoSchema, bytes)));
    }
    return [];
  } catch (error) {
    const why = errorMessage(error);
    throw new MeshError("INVALID_ARGUMENT", `cannot use ${paths.join(", ")}: ${why}`);
  }
}

function foldersAbove(path: string): string[] {
  const folder = dirname(path);
  return folder === path ? [] : [folder, ...foldersAbove(folder)];
}

/**
 * proto-loader merges each package into one file, shortens type names and drops imports. This restores
 * the full names and imports that a registry needs. Source: google/protobuf/descriptor.proto.
 */
function withFullNames(files: readonly FileDescriptorProto[]): FileDescriptorProto[] {
  for (const file of files) file.name = `${file.package}.proto`;
  const declared = files.flatMap((file) => {
    const { enumType, messageType: nestedType } = file;
    const scope = file.package === "" ? "" : `.${file.package}`;
    return declaredIn(scope, { enumType, nestedType }).map((type) => ({ ...type, file }));
  });
  const fileOf = new Map(declared.map(({ name, file }) => [name, file]));
  for (const { name, fields, file } of declared) {
    for (const field of fields) {
      if (field.typeName === "") continue;
      field.typeName = fullName(field.typeName, name, fileOf);
      addImport(file, fileOf.get(field.typeName));
    }
  }
  for (const file of files) {
    for (const { inputType, outputType } of file.service.flatMap(({ method }) => method)) {
      addImport(file, fileOf.get(inputType));
      addImport(file, fileOf.get(outputType));
    }
  }
  return [...files];
}

interface Declared {
  /** The full type name, with a leading dot as in descriptors. */
  readonly name: string;
  /** The fields of a message; empty for an enum. */
  readonly fields: readonly FieldDescriptorProto[];
}

function declaredIn(
  scope: string,
  { enumType, nestedType }: Pick<DescriptorProto, "enumType" | "nestedType">,
): Declared[] {
  const enums = enumType.map(({ name }) => ({ name: `${scope}.${name}`, fields: [] }));
  const messages = nestedType.flatMap((message) => {
    nameMapEntries(message);
    const name = `${scope}.${message.name}`;
    return [{ name, fields: message.field }, ...declaredIn(name, message)];
  });
  return [...enums, ...messages];
}

function addImport(file: FileDescriptorProto, used: FileDescriptorProto | undefined): void {
  if (used === undefined || used === file || file.dependency.includes(used.name)) return;
  file.dependency.push(used.name);
}

/**
 * Appends `Entry` to the names of map entry types, because proto-loader's names can be ambiguous. For `map<string,
 * Order> order`, it also names the entry type `Order`.
 */
function nameMapEntries({ field: fields, nestedType }: DescriptorProto): void {
  for (const entry of nestedType) {
    if (entry.options?.mapEntry !== true) continue;
    const map = fields.find(
      ({ name, type, typeName }) =>
        type === FieldType.MESSAGE &&
        typeName === entry.name &&
        name.toLowerCase() === entry.name.toLowerCase(),
    );
    entry.name = `${entry.name}Entry`;
    if (map !== undefined) map.typeName = entry.name;
  }
}

/** Resolves a short type name, searching from the innermost scope outwards. */
function fullName(short: string, scope: string, known: ReadonlyMap<string, unknown>): string {
  for (let outer = scope; ; outer = outer.slice(0, outer.lastIndexOf("."))) {
    const name = `${outer}.${short}`;
    if (known.has(name) || outer === "") return name;
  }
}
