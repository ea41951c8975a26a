import type { z } from "zod";
import { type FieldViolation, MeshError } from "../core/mesh-error.ts";
import { invalidArgument, MAX_VIOLATIONS } from "../core/violations.ts";
import { type SchemaMistake, unknownKeyAdvice, validate } from "./schema-mistakes.ts";
import { coerceToSchemaTypes } from "./typed-values.ts";
import { readYamlEntries, unreadableFileError, type YamlDocument } from "./yaml-reader.ts";

export interface DocumentKind<Content> {
  /** The kind's name in error messages, such as `a policy`. */
  readonly name: string;
  readonly schema: z.ZodType<Content>;
  /** The schema by which YAML scalars are converted to numbers, booleans or strings. Default: `schema`. */
  readonly types?: z.ZodType;
  /** Returns the schema in which to look for the right place of a misplaced key. Default: `schema`. */
  readonly schemaForAdvice?: (content: unknown) => z.ZodType | undefined;
  /** Example content, suggested when the file is empty. */
  readonly example: string;
  /** Explains that a document is meant for another program. The message replaces the schema errors. */
  readonly whyForeign?: (content: unknown) => string | undefined;
  /** The maximum file size in MiB. Default: 1. */
  readonly maxMib?: number;
}

/**
 * Parses YAML or JSON text with one or more documents, or lists of documents.
 * @param path the file's path, for error messages
 * @param accept converts a validated document to a result, and returns any further violations
 * @throws MeshError INVALID_ARGUMENT that lists every invalid field with its location.
 */
export function parseDocuments<Content, Result>(
  path: string,
  text: string,
  kind: DocumentKind<Content>,
  accept: (
    content: Content,
    place: string,
    lineOf: YamlDocument["lineOf"],
  ) => { result: Result; violations: readonly FieldViolation[] },
): Result[] {
  const found: FieldViolation[] = [];
  const results: Result[] = [];
  let invalidCount = 0;
  for (const { content, lineOf, place } of documentsOf(path, text, kind)) {
    // No more violations can be shown, and reading a large file of another program would take minutes.
    if (invalidCount > MAX_VIOLATIONS) {
      const { code, message, detail } = invalidArgument(found);
      throw new MeshError(code, `${message}; the rest of ${path} was not read`, detail);
    }
    const { data, mistakes } = validate(
      kind.schema,
      coerceToSchemaTypes(content, kind.types ?? kind.schema),
    );
    if (mistakes !== undefined) {
      for (const one of violationsOf(place, content, mistakes, kind, MAX_VIOLATIONS - found.length))
        found.push(one);
      invalidCount++;
      continue;
    }
    const { result, violations } = accept(data, place, lineOf);
    results.push(result);
    for (const { field, description } of violations) {
      found.push({ field: `${place}: ${field}`, description });
    }
  }
  if (found.length > 0) throw invalidArgument(found);
  return results;
}

/** Reads the documents one at a time, each with its place for messages. */
function* documentsOf(
  path: string,
  text: string,
  { name, example, maxMib }: Pick<DocumentKind<unknown>, "name" | "example" | "maxMib">,
): Generator<YamlDocument & { readonly place: string }> {
  const all = () => readYamlEntries(path, text, maxMib).filter(({ content }) => content !== null);
  // A parsed document uses 100 times the memory of its text, so parse again when a line number is needed.
  const lineIn = (index: number) => (at: readonly PropertyKey[]) =>
    all().drop(index).next().value?.lineOf(at) ?? 1;
  const contents = all().map(({ content }) => content);
  let current = contents.next();
  if (current.done)
    throw unreadableFileError(`${path} holds no ${name.replace(/^an? /, "")}; write ${example}`);
  for (let index = 0; !current.done; index++) {
    const next = contents.next();
    const place = index === 0 && next.done ? path : `${path} #${index + 1}`;
    yield { content: current.value, lineOf: lineIn(index), place };
    current = next;
  }
}

/** @param adviceCount how many more violations are shown. Advice for the others would only take time. */
function violationsOf(
  place: string,
  content: unknown,
  mistakes: readonly SchemaMistake[],
  kind: DocumentKind<unknown>,
  adviceCount: number,
): FieldViolation[] {
  const description = kind.whyForeign?.(content);
  if (description !== undefined) return [{ field: place, description }];
  const fieldAt = (path: readonly PropertyKey[]): string =>
    path.length === 0 ? place : `${place}: ${path.join(".")}`;
  const schema = kind.schemaForAdvice?.(content) ?? kind.schema;
  return mistakes.map((mistake, i) => {
    if ("description" in mistake)
      return { field: fieldAt(mistake.path), description: mistake.description };
    const advice =
      i < adviceCount
        ? unknownKeyAdvice(schema, mistake, { quote: '"', listed: "its fields are" })
        : "";
    return {
      field: fieldAt([...mistake.path, mistake.unknownKey]),
      description: `is not a setting of ${kind.name}; ${advice}`,
    };
  });
}
