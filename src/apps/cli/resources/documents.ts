import { stringify } from "yaml";
import { z } from "zod";
import type { Resource, ResourceKind } from "../../../gen/weir/v1/resource.ts";
import { namespaceViolations } from "../../../shared/config/document-namespace.ts";
import { requiredTextField } from "../../../shared/config/word-fields.ts";
import { type DocumentKind, parseDocuments } from "../../../shared/config/yaml-documents.ts";
import { MeshError } from "../../../shared/core/mesh-error.ts";
import { namespaceForName } from "../../../shared/core/own-namespace.ts";
import {
  keyOfName,
  MAX_RESOURCES,
  MAX_TOTAL_SPEC_BYTES,
  type ResourceName,
} from "../../../shared/core/resource.ts";
import { quoteUntrusted, utf8Length } from "../../../shared/core/text.ts";

/** The total size limit for one command's files. YAML is larger than the stored JSON. */
export const MAX_FILES_MIB = (2 * MAX_TOTAL_SPEC_BYTES) / 2 ** 20;

/** A resource as users write it, or as `weir get` prints it; fields set by the server are ignored. */
const document = z.strictObject({
  kind: requiredTextField('write "kind: Policy", for example'),
  name: requiredTextField("write the name of the service, namespace or region"),
  namespace: z.string().optional(),
  spec: z.record(z.string(), z.unknown(), { error: "must be a map of the kind's fields" }),
  etag: z.string().default(""),
  apiVersion: z.literal("weir/v1").optional(),
  $schema: z.string().optional(),
  revision: z.unknown().optional(),
  changedAt: z.unknown().optional(),
  changedBy: z.unknown().optional(),
});

export interface SourceFile {
  readonly path: string;
  readonly text: string;
}

/** A resource parsed from a file. The server validates its spec. */
export interface DesiredResource {
  readonly name: ResourceName;
  readonly spec: string;
  readonly etag: string;
  /** File and position, for messages. */
  readonly source: string;
  /** The line of a field in its file. */
  readonly lineOf: (path: readonly PropertyKey[]) => number;
}

/**
 * @param kinds the resource kinds, whose schemas decide whether `1.10` is a number or a string.
 * @param namespace the default for resources without a namespace.
 * @param namespaceFlag the only namespace that the resources may name, if any.
 * @throws MeshError INVALID_ARGUMENT, LIMIT_REACHED
 */
export function parseResources(
  files: readonly SourceFile[],
  kinds: readonly ResourceKind[],
  namespace: string,
  namespaceFlag?: string,
): DesiredResource[] {
  const typed = kinds.map(({ name, jsonSchema }) =>
    document.extend({ kind: z.literal(name), spec: typesOf(jsonSchema) }),
  );
  const format: DocumentKind<z.infer<typeof document>> = {
    name: "a resource",
    schema: document,
    types: z.union([...typed, document]),
    schemaForAdvice: (content) =>
      typed.find(({ shape }) => shape.kind.value === Object(content).kind),
    example: '"kind: Policy", "name: orders" and "spec: { balancing: peak_ewma }"',
    whyForeign,
    maxMib: MAX_FILES_MIB,
  };
  const sources = new Map<string, string>();
  const wanted = files.flatMap(({ path, text }) =>
    parseDocuments(path, text, format, ({ kind, spec, etag, ...names }, source, lineOf) => {
      const name = {
        kind,
        namespace: names.namespace ?? namespaceForName(names.name, namespace),
        name: names.name,
      };
      const key = keyOfName({ ...name, kind: kind.toLowerCase() });
      const other = sources.get(key);
      sources.set(key, source);
      const violations = namespaceViolations(names.namespace, namespaceFlag);
      if (other) violations.push({ field: "name", description: `is also given in ${other}` });
      return { result: { name, spec: JSON.stringify(spec), etag, source, lineOf }, violations };
    }),
  );
  const bytes = wanted.reduce((sum, { spec }) => sum + utf8Length(spec), 0);
  if (wanted.length <= MAX_RESOURCES && bytes <= MAX_TOTAL_SPEC_BYTES) return wanted;
  const limits = `${MAX_RESOURCES} resources and ${MAX_TOTAL_SPEC_BYTES / 2 ** 20} MiB`;
  const message = `the files hold ${wanted.length} resources of ${bytes} bytes; the limits are ${limits}`;
  throw new MeshError("LIMIT_REACHED", message);
}

const manifest = z.object({
  apiVersion: z.string(),
  kind: z.string(),
  name: z.never().optional(),
});

function whyForeign(content: unknown): string | undefined {
  const { apiVersion, kind = "" } = manifest.safeParse(content).data ?? {};
  if (apiVersion === undefined || apiVersion.startsWith("weir/")) return undefined;
  const then = apiVersion.startsWith("gateway.networking.k8s.io/")
    ? ", and `weir kubernetes` translates it (docs/tasks/gateway-api.md)"
    : "";
  return `is a manifest of Kubernetes (${quoteUntrusted(kind)}), not a resource of Weir; apply it with kubectl${then}`;
}

/** Converts a JSON Schema to Zod. Drops `propertyNames`, which would hide the value type of a map. */
function typesOf(jsonSchema: string): z.ZodType {
  return z.fromJSONSchema(
    JSON.parse(jsonSchema, (key, value: unknown) => (key === "propertyNames" ? undefined : value)),
  );
}

/** Adds line numbers to the first few fields of a server validation error. @returns other errors unchanged */
export function withLineNumbers(error: unknown, wanted: readonly DesiredResource[]): unknown {
  if (!(error instanceof MeshError)) return error;
  let { message } = error;
  for (const { field } of error.detail.violations?.slice(0, MAX_LINES) ?? []) {
    const [source = "", path = ""] = field.split(/: (?=spec\b)/);
    const line = wanted.find((one) => one.source.slice(-200) === source)?.lineOf(path.split("."));
    if (line !== undefined)
      message = message.replace(`${field}: `, () => `${field} (line ${line}): `);
  }
  return new MeshError(error.code, message, error.detail);
}

/** The maximum number of line number lookups per error. Each lookup parses the file again. */
const MAX_LINES = 5;

/** Formats resources for `weir apply`. @param hasEtags include etags, so that applying fails after a concurrent change */
export function toYaml(resources: readonly Resource[], hasEtags: boolean): string {
  const texts = resources.map(({ name, spec, etag }) =>
    stringify({ ...name, ...(hasEtags && { etag }), spec: JSON.parse(spec || "null") as unknown }),
  );
  return texts.join("---\n");
}

/** The JSON Schema with which editors validate resource files: one resource of any kind, or a list of resources. */
export function resourceFileSchema(kinds: readonly ResourceKind[]): object {
  const { $schema, properties, ...envelope } = z.toJSONSchema(document, {
    io: "input",
    target: "draft-7",
  });
  const resource = {
    ...envelope,
    properties: { ...properties, kind: { enum: kinds.map(({ name }) => name) } },
    allOf: kinds.map(({ name, jsonSchema }) => ({
      if: { properties: { kind: { const: name } } },
      // biome-ignore lint/suspicious/noThenProperty: a keyword of JSON Schema.
      then: { properties: { spec: JSON.parse(jsonSchema) as unknown } },
    })),
  };
  const one = { $ref: "#/definitions/resource" };
  const either = [one, { type: "array", items: one }];
  return { $schema, title: "Weir resources", anyOf: either, definitions: { resource } };
}
