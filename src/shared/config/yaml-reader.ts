import {
  Composer,
  CST,
  type Document,
  isAlias,
  isMap,
  isScalar,
  isSeq,
  Lexer,
  LineCounter,
  Parser,
  type YAMLMap,
} from "yaml";
import { MeshError } from "../core/mesh-error.ts";
import { printableAscii, quoteUntrusted, utf8Length } from "../core/text.ts";
import { UnquotedScalar } from "./typed-values.ts";

/** The nesting limit, which keeps the recursive parser from overflowing the stack. Settings need only six levels. */
const MAX_DEPTH = 32;

/** The value limit per MiB of allowed file size. Real files have fewer, and each value needs 1 kB to parse. */
const MAX_VALUES_A_MIB = 100_000;

const VALUE_TOKENS =
  /^(scalar|.*-scalar|alias|flow-.*-start|seq-item-ind|explicit-key-ind|doc-start)$/;

export interface YamlDocument {
  /** Lists, mappings, strings, `null` and `UnquotedScalar`, which `coerceToSchemaTypes` converts to a schema's types. */
  readonly content: unknown;
  /** Returns the line of a value, or of its nearest enclosing value. */
  lineOf(path: readonly PropertyKey[]): number;
}

/**
 * Reads the documents of a text one by one, within limits of size, nesting and number of values.
 *
 * @param path the file's path, for error messages
 * @param maxMib the size limit in MiB; the default is enough for hand-written files
 * @throws MeshError INVALID_ARGUMENT that names the line, or the limit.
 */
export function* readYaml(path: string, text: string, maxMib = 1): Generator<YamlDocument> {
  if (utf8Length(text) > maxMib * 2 ** 20)
    throw unreadableFileError(`${path} is larger than ${maxMib} MiB`);
  const source = new YamlSource(path, maxMib * MAX_VALUES_A_MIB);
  // YAML counts a lone CR as a line break; the parser does not, so a first comment would hide the whole file.
  for (const document of source.documents(text.replace(/\r\n?/g, "\n"))) {
    const content = source.contentOf(document);
    yield { content, lineOf: (at) => source.lines.linePos(offsetOf(document.contents, at)).line };
  }
}

class YamlSource {
  readonly lines = new LineCounter();
  readonly #path: string;
  readonly #maxValues: number;
  #anchors = new Map<
    string,
    { readonly value: unknown; readonly count: number; readonly depth: number }
  >();
  /** The number of values, including those that aliases repeat. */
  #valueCount = 0;
  #deepest = 0;
  #failure: MeshError | undefined;

  constructor(path: string, maxValues: number) {
    this.#path = path;
    this.#maxValues = maxValues;
  }

  documents(text: string): Iterable<Document.Parsed> {
    // The composer's check for duplicate keys takes quadratic time.
    const composer = new Composer({ uniqueKeys: false });
    // Fail at the first error. By default, the composer collects all errors, each with a stack trace.
    Reflect.set(
      composer,
      "onError",
      (
        at: number | number[] | { offset: number },
        _code: string,
        message: string,
        isWarning = false,
      ) => {
        if (isWarning) return;
        const offset = typeof at === "object" && "offset" in at ? at.offset : [at].flat()[0];
        this.#fail(offset, `is not YAML: ${pasteMistakeAt(text, offset) ?? message}`);
      },
    );
    return composer.compose(this.#tokens(text));
  }

  contentOf({ contents, errors: [error] }: Document.Parsed): unknown {
    if (error !== undefined) this.#fail(error.pos[0], `is not YAML: ${error.message}`);
    this.#anchors = new Map();
    return this.#valueOf(contents, 0);
  }

  *#tokens(text: string): Generator<CST.Token> {
    const parser = new Parser(this.lines.addNewLine);
    this.lines.addNewLine(0);
    let [count, indicators] = [0, 0];
    for (const lexeme of new Lexer().lex(text)) {
      for (const token of parser.next(lexeme)) {
        if (token.type === "error") this.#fail(token.offset, `is not YAML: ${token.message}`);
        yield token;
      }
      // Count colons and commas too, because they use memory even if no values follow them.
      count += VALUE_TOKENS.test(CST.tokenType(lexeme) ?? "") ? 1 : 0;
      if (lexeme === ":" || lexeme === ",") indicators++;
      // Subtract 2 for the document and a scalar, which are also on the parser's stack.
      this.#limit(parser.offset, Math.max(count, indicators), parser.stack.length - 2);
    }
    yield* parser.end();
  }

  #valueOf(node: unknown, depth: number): unknown {
    if (isAlias(node)) {
      const anchor = this.#anchors.get(node.source);
      if (anchor === undefined)
        this.#fail(
          node.range?.[0],
          `is not YAML: the alias ${quoteUntrusted(node.source)} has no anchor before it`,
        );
      this.#count(node.range?.[0], anchor.count, depth + anchor.depth);
      return anchor.value;
    }
    if (!isScalar(node) && !isSeq(node) && !isMap(node)) return null;
    const [countBefore, deepestBefore] = [this.#valueCount, this.#deepest];
    this.#deepest = 0;
    this.#count(node.range?.[0], 1, isScalar(node) ? depth : depth + 1);
    let value: unknown;
    if (isMap(node)) value = this.#mappingOf(node, depth + 1);
    else if (isSeq(node)) value = node.items.map((item) => this.#valueOf(item, depth + 1));
    else if (node.value === null || typeof node.value === "string") value = node.value;
    else value = new UnquotedScalar(node.source ?? "", node.value);
    const size = { count: this.#valueCount - countBefore, depth: this.#deepest - depth };
    if (node.anchor !== undefined) this.#anchors.set(node.anchor, { value, ...size });
    this.#deepest = Math.max(this.#deepest, deepestBefore);
    return value;
  }

  #mappingOf({ items, range }: YAMLMap, depth: number): object {
    const own = new Map<string, unknown>();
    let merged: [string, unknown][] = [];
    for (const { key, value } of items) {
      const at = isScalar(key) ? key.range?.[0] : range?.[0];
      const read = this.#valueOf(key, depth);
      const name = isScalar(key) ? key.source : read;
      if (typeof name !== "string")
        this.#fail(at, "has a key that is not text; put a template's {{ }} in quotes");
      if (own.has(name))
        this.#fail(at, `is not YAML: keys must be unique, and ${quoteUntrusted(name)} is repeated`);
      const content = this.#valueOf(value, depth);
      // A merge key, `<<: *defaults`. If several mappings are merged, the first takes precedence.
      if (name === "<<")
        merged = [content]
          .flat()
          .reverse()
          .flatMap((one) => Object.entries(one ?? {}));
      else own.set(name, content);
    }
    return Object.fromEntries([...merged, ...own]);
  }

  #count(offset: number | undefined, values: number, depth: number): void {
    this.#valueCount += values;
    this.#deepest = Math.max(this.#deepest, depth);
    this.#limit(offset, this.#valueCount, depth);
  }

  #limit(offset: number | undefined, values: number, depth: number): void {
    if (depth > MAX_DEPTH) this.#fail(offset, `is nested more than ${MAX_DEPTH} levels deep`);
    if (values <= this.#maxValues) return;
    this.#fail(
      offset,
      `has more than ${this.#maxValues} values, counting those that an alias repeats`,
    );
  }

  /** Always throws the first failure, because the composer catches it and reports it as a new error. */
  #fail(offset: number | undefined, why: string): never {
    const { line, col } = this.lines.linePos(offset ?? 0);
    this.#failure ??= unreadableFileError(
      `${this.#path}:${line}:${col} ${printableAscii(why.slice(0, 200))}`,
    );
    throw this.#failure;
  }
}

function offsetOf(root: unknown, path: readonly PropertyKey[]): number {
  let node = root;
  let offset = isMap(root) || isSeq(root) ? (root.range?.[0] ?? 0) : 0;
  for (const step of path) {
    const pair = isMap(node)
      ? node.items.find(({ key }) => isScalar(key) && key.source === String(step))
      : undefined;
    node = isSeq(node) ? node.items[Number(step)] : pair?.value;
    const start = pair?.key ?? node;
    if (isScalar(start) || isMap(start) || isSeq(start)) offset = start.range?.[0] ?? offset;
  }
  return offset;
}

export function unreadableFileError(message: string): MeshError {
  return new MeshError("INVALID_ARGUMENT", message);
}

/** Explains a syntax error that comes from copying a document out of a web page or a chat. */
function pasteMistakeAt(text: string, offset = 0): string | undefined {
  const [line = ""] = text.slice(text.lastIndexOf("\n", offset) + 1).split("\n", 1);
  if (line.startsWith("```")) return "remove the Markdown fences (```) around the document";
  if (/(^ *-?|:)\u00a0/.test(line))
    return "the line has a no-break space (U+00A0); replace it with an ordinary space";
  return undefined;
}
