import {
  create,
  createFileRegistry,
  type DescMethod,
  type FileRegistry,
  fromJsonString,
  type Message,
} from "@bufbuild/protobuf";
import { protoCamelCase } from "@bufbuild/protobuf/reflect";
import {
  type DescriptorProto,
  type FileDescriptorProto,
  FileDescriptorSetSchema,
} from "@bufbuild/protobuf/wkt";
import { errorMessage, MeshError } from "../../../../shared/core/mesh-error.ts";

/** Methods that are known only at run time, with every type that they use. */
export class MethodRegistry {
  readonly #types: FileRegistry;
  readonly #methods: readonly DescMethod[];

  /**
   * @param files with all of their imports.
   * @throws Error when an import is missing.
   */
  constructor(files: readonly FileDescriptorProto[]) {
    for (const { messageType } of files) nameInJson(messageType);
    const set = create(FileDescriptorSetSchema, { file: importedFirst(files) });
    this.#types = createFileRegistry(set);
    const services = [...this.#types].filter((type) => type.kind === "service");
    this.#methods = services.flatMap((service) => service.methods);
  }

  /** The type registry, needed to convert `google.protobuf.Any` to and from JSON. */
  get types(): FileRegistry {
    return this.#types;
  }

  /**
   * @param text `Get`, `OrderService/Get`, `orders.v1.OrderService/Get`, or with a dot instead.
   * @throws MeshError INVALID_ARGUMENT that lists the known methods.
   */
  method(text: string): DescMethod {
    const wanted = text.replace("/", ".");
    const found = this.#methods.filter((method) => `.${fullName(method)}`.endsWith(`.${wanted}`));
    const [only] = found;
    if (only !== undefined && found.length === 1) return only;
    const problem = only === undefined ? "there is no method" : "several methods are called";
    const known = (only === undefined ? this.#methods : found).map(methodPath).join(", ");
    throw new MeshError("INVALID_ARGUMENT", `${problem} ${text}; name one of ${known}`);
  }

  /** @throws MeshError INVALID_ARGUMENT that names the field which is unknown or wrong. */
  request({ input }: DescMethod, json: string): Message {
    try {
      return fromJsonString(input, json, { registry: this.#types });
    } catch (error) {
      const why = errorMessage(error);
      throw new MeshError("INVALID_ARGUMENT", `${why}${this.#fieldsFor(why)}`);
    }
  }

  #fieldsFor(problem: string): string {
    const [, typeName = ""] = /message (\S+) from JSON: key .* is unknown$/.exec(problem) ?? [];
    const fields = this.#types.getMessage(typeName)?.fields.map(({ name }) => name);
    return fields === undefined ? "" : `; its fields are ${fields.join(", ") || "none"}`;
  }
}

/** Returns a method's gRPC path, such as `orders.v1.OrderService/Get`. */
export function methodPath({ parent, name }: DescMethod): string {
  return `${parent.typeName}/${name}`;
}

/** Fills in each field's JSON name, which proto-loader and Python's gRPC reflection omit. */
function nameInJson(messages: readonly DescriptorProto[]): void {
  for (const { field: fields, nestedType } of messages) {
    for (const field of fields) field.jsonName ||= protoCamelCase(field.name);
    nameInJson(nestedType);
  }
}

/** Sorts imports before the files that use them, as a registry requires. */
function importedFirst(files: readonly FileDescriptorProto[]): FileDescriptorProto[] {
  const byName = new Map(files.map((file) => [file.name, file]));
  const ordered = new Set<FileDescriptorProto>();
  const visited = new Set<string>();
  const visit = (name: string): void => {
    const file = byName.get(name);
    if (file === undefined || visited.has(name)) return;
    visited.add(name);
    for (const imported of file.dependency) visit(imported);
    ordered.add(file);
  };
  for (const { name } of files) visit(name);
  return [...ordered];
}

function fullName({ parent, name }: DescMethod): string {
  return `${parent.typeName}.${name}`;
}
