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
import {
  markTakenEntries,
  type OpenList,
  takeFinishedEntries,
  topLevelListOf,
} from "./yaml-list-parts.ts";

/** The nesting limit, which keeps the recursive parser from overflowing the stack. Settings need only six levels. */
const MAX_DEPTH = 32;

/** The value limit per MiB of allowed file size. Real files have fewer, and each value needs 1 kB to parse. */
const MAX_VALUES_A_MIB = 100_000;

/** The limits for one document or one entry of a top-level list, which is parsed whole. The largest resource is well within them. */
const MAX_ENTRY_VALUES = 100_000;
const MAX_ENTRY_MIB = 4;

/** A long list is composed in parts of about this many characters. */
export const PART_LENGTH = 4_096;

const HAS_ENTRY = "has a document or list entry";
const VALUES = "values, counting those that an alias repeats";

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
  yield* new YamlSource(path, text, maxMib, false).read();
}

/** Like `readYaml`, but yields each entry of a top-level list as a document. Memory does not grow with the list. */
export function* readYamlEntries(path: string, text: string, maxMib = 1): Generator<YamlDocument> {
  yield* new YamlSource(path, text, maxMib, true).read();
}

class YamlSource {
  readonly #lines = new LineCounter();
  readonly #path: string;
  readonly #text: string;
  readonly #maxValues: number;
  readonly #splitsLists: boolean;
  readonly #parser = new Parser(this.#lines.addNewLine);
  // The composer's check for duplicate keys takes quadratic time.
  readonly #composer = new Composer({ uniqueKeys: false });
  #anchors = new Map<
    string,
    { readonly value: unknown; readonly count: number; readonly depth: number }
  >();
  /** The number of values, including those that aliases repeat, and that number when the current entry began. */
  #valueCount = 0;
  #valuesBeforeEntry = 0;
  #deepest = 0;
  #failure: MeshError | undefined;
  /** Whether the next composed document is a further part of a list, and so begins with an empty entry. */
  #isContinued = false;

  constructor(path: string, text: string, maxMib: number, splitsLists: boolean) {
    if (utf8Length(text) > maxMib * 2 ** 20)
      throw unreadableFileError(`${path} is larger than ${maxMib} MiB`);
    this.#path = path;
    // YAML counts a lone CR as a line break; the parser does not, so a first comment would hide the whole file.
    this.#text = text.replace(/\r\n?/g, "\n");
    this.#maxValues = maxMib * MAX_VALUES_A_MIB;
    this.#splitsLists = splitsLists;
    this.#lines.addNewLine(0);
    // Fail at the first error. By default, the composer collects all errors, each with a stack trace.
    Reflect.set(
      this.#composer,
      "onError",
      (
        at: number | number[] | { offset: number },
        _code: string,
        message: string,
        isWarning = false,
      ) => {
        if (isWarning) return;
        const offset = typeof at === "object" && "offset" in at ? at.offset : [at].flat()[0];
        this.#fail(offset, `is not YAML: ${pasteMistakeAt(this.#text, offset) ?? message}`);
      },
    );
  }

  *read(): Generator<YamlDocument> {
    const parser = this.#parser;
    const tally = new LexemeTally();
    // The composer applies a directive only to the first part of a list. `%YAML 1.2` changes nothing.
    let maySplit = this.#splitsLists;
    let splitAt = PART_LENGTH;
    for (const lexeme of new Lexer().lex(this.#text)) {
      for (const token of parser.next(lexeme)) {
        maySplit &&= token.type !== "directive" || /^%YAML\s+1\.2\s*$/.test(token.source);
        yield* this.#compose(token);
      }
      const list = maySplit ? topLevelListOf(parser) : undefined;
      tally.add(lexeme, list?.items.at(-1) ?? parser.stack[0]);
      // Subtract 2 for the document and a scalar, which are also on the parser's stack.
      this.#limit(parser.offset, tally.total, tally.ofEntry, parser.stack.length - 2);
      if (tally.lengthOfEntry > MAX_ENTRY_MIB * 2 ** 20)
        this.#fail(parser.offset - lexeme.length, `${HAS_ENTRY} larger than ${MAX_ENTRY_MIB} MiB`);
      if (list === undefined || parser.offset < splitAt || !tally.hasBegunEntry) continue;
      splitAt = parser.offset + PART_LENGTH;
      yield* this.#finishedEntries(list);
    }
    for (const token of parser.end()) yield* this.#compose(token);
    for (const document of this.#composer.end()) yield* this.#entriesOf(document);
  }

  *#compose(token: CST.Token): Generator<YamlDocument> {
    if (token.type === "error") this.#fail(token.offset, `is not YAML: ${token.message}`);
    for (const document of this.#composer.next(token)) yield* this.#entriesOf(document);
  }

  *#finishedEntries(list: OpenList): Generator<YamlDocument> {
    if (list.items.length < 2) return;
    for (const token of takeFinishedEntries(this.#parser, list)) yield* this.#compose(token);
    for (const part of this.#composer.end()) {
      const entries = isSeq(part.contents) ? part.contents.items : [];
      if (list.type === "flow-collection") entries.pop();
      markTakenEntries(list, entries.at(-1)?.range?.[2] ?? list.offset);
      yield* this.#entriesOf(part);
    }
    this.#isContinued = true;
  }

  *#entriesOf({ contents, errors: [error] }: Document.Parsed): Generator<YamlDocument> {
    if (error !== undefined) this.#fail(error.pos[0], `is not YAML: ${error.message}`);
    const isContinued = this.#isContinued;
    this.#isContinued = false;
    if (!isContinued) this.#anchors = new Map();
    const entry = (node: unknown, within: readonly number[]): YamlDocument => {
      this.#valuesBeforeEntry = this.#valueCount;
      return {
        content: this.#valueOf(node, within.length),
        lineOf: (at) => this.#lines.linePos(offsetOf(contents, [...within, ...at])).line,
      };
    };
    if (!this.#splitsLists || !isSeq(contents)) yield entry(contents, []);
    else
      for (let i = isContinued ? 1 : 0; i < contents.items.length; i++)
        yield entry(contents.items[i], [i]);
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
    this.#limit(offset, this.#valueCount, this.#valueCount - this.#valuesBeforeEntry, depth);
  }

  #limit(offset: number | undefined, values: number, ofEntry: number, depth: number): void {
    if (depth > MAX_DEPTH) this.#fail(offset, `is nested more than ${MAX_DEPTH} levels deep`);
    if (values > this.#maxValues) this.#fail(offset, `has more than ${this.#maxValues} ${VALUES}`);
    if (ofEntry > MAX_ENTRY_VALUES)
      this.#fail(offset, `${HAS_ENTRY} with more than ${MAX_ENTRY_VALUES} ${VALUES}`);
  }

  /** Always throws the first failure, because the composer catches it and reports it as a new error. */
  #fail(offset: number | undefined, why: string): never {
    const { line, col } = this.#lines.linePos(offset ?? 0);
    this.#failure ??= unreadableFileError(
      `${this.#path}:${line}:${col} ${printableAscii(why.slice(0, 200))}`,
    );
    throw this.#failure;
  }
}

/** Counts what the parser holds, before anything is composed. */
class LexemeTally {
  /** Whether the last lexeme began a document or an entry of a top-level list. */
  hasBegunEntry = false;
  lengthOfEntry = 0;
  #values = 0;
  /** Colons and commas use memory even if no values follow them. */
  #indicators = 0;
  #valuesBefore = 0;
  #indicatorsBefore = 0;
  #entry: object | undefined;

  get total(): number {
    return Math.max(this.#values, this.#indicators);
  }

  get ofEntry(): number {
    return Math.max(this.#values - this.#valuesBefore, this.#indicators - this.#indicatorsBefore);
  }

  add(lexeme: string, entry: object | undefined): void {
    this.hasBegunEntry = entry !== this.#entry;
    if (this.hasBegunEntry) {
      this.#entry = entry;
      this.#valuesBefore = this.#values;
      this.#indicatorsBefore = this.#indicators;
      this.lengthOfEntry = 0;
    }
    this.lengthOfEntry += lexeme.length;
    if (VALUE_TOKENS.test(CST.tokenType(lexeme) ?? "")) this.#values++;
    if (lexeme === ":" || lexeme === ",") this.#indicators++;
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
