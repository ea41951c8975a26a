import { quoteUntrusted } from "../../../../shared/core/text.ts";
import { invalidArgument } from "../../../../shared/core/violations.ts";

/** Consul's filter expressions. Source: developer.hashicorp.com/consul/api-docs/features/filtering. */

/** The maximum number of tokens in a filter. Bounds the parser's recursion, and the work for each entry. */
const MAX_TOKENS = 500;

const TOKEN =
  /\s*(?:("(?:[^"\\]|\\.)*"|`[^`]*`)|(==|!=|[()[\]]|\.(?=[A-Za-z])|-?\d+(?:\.\d+)?(?![\w.])|\w[\w-]*))/y;

/** Matches the map fields, whose keys are chosen by users. */
const MAPS = /^(Node|Service)?(Meta|TaggedAddresses)$/;

type Test = (entry: unknown) => boolean;

interface Token {
  readonly text: string;
  readonly isQuoted: boolean;
}

/**
 * @param sample an entry with every field, used to validate selectors
 * @throws MeshError INVALID_ARGUMENT
 */
export function parseFilter(
  text: string,
  sample: object,
  linearRegExp: (source: string) => RegExp,
): Test {
  return new Parser(tokensOf(text), sample, linearRegExp).whole();
}

function tokensOf(text: string): Token[] {
  const tokens: Token[] = [];
  const end = text.trimEnd().length;
  for (let at = 0; at < end; at = TOKEN.lastIndex) {
    TOKEN.lastIndex = at;
    const [, quoted, plain = ""] =
      TOKEN.exec(text) ?? refuse(`cannot be read from ${quoteUntrusted(text.slice(at))} on`);
    const inner = quoted?.slice(1, -1);
    const value = quoted?.startsWith('"') ? inner?.replace(/\\(["\\])/g, "$1") : inner;
    if (tokens.push({ text: value ?? plain, isQuoted: quoted !== undefined }) > MAX_TOKENS) {
      refuse(`has more than ${MAX_TOKENS} parts`);
    }
  }
  return tokens;
}

class Parser {
  readonly #tokens: readonly Token[];
  readonly #sample: object;
  readonly #linearRegExp: (source: string) => RegExp;
  #at = 0;

  constructor(tokens: readonly Token[], sample: object, linearRegExp: (source: string) => RegExp) {
    this.#tokens = tokens;
    this.#sample = sample;
    this.#linearRegExp = linearRegExp;
  }

  whole(): Test {
    const test = this.#or();
    return this.#at === this.#tokens.length ? test : this.#expected("and, or, or the end");
  }

  #or(): Test {
    const tests = [this.#and()];
    while (this.#takes("or")) tests.push(this.#and());
    return (entry) => tests.some((test) => test(entry));
  }

  #and(): Test {
    const tests = [this.#term()];
    while (this.#takes("and")) tests.push(this.#term());
    return (entry) => tests.every((test) => test(entry));
  }

  #term(): Test {
    if (this.#takes("not")) return negated(this.#term());
    if (!this.#takes("(")) return this.#match();
    const test = this.#or();
    return this.#takes(")") ? test : this.#expected(")");
  }

  #match(): Test {
    const left = this.#path();
    if (this.#takes("is")) {
      const isNot = this.#takes("not");
      return this.#takes("empty") ? this.#on(left, isNot, isEmpty) : this.#expected("empty");
    }
    const isUnequal = this.#takes("!=");
    if (isUnequal || this.#takes("==")) {
      const wanted = this.#path().join(".");
      const isNumber = typeof valuesAt(this.#sample, left)[0] === "number";
      if (isNumber && !/^-?\d+$/.test(wanted)) refuse(`${quoteUntrusted(wanted)} is not a number`);
      return this.#on(
        left,
        isUnequal,
        (value) => typeof value !== "object" && String(value) === wanted,
      );
    }
    const isNot = this.#takes("not");
    if (this.#takes("in")) return this.#on(this.#path(), isNot, contains(left.join(".")));
    if (this.#takes("contains")) return this.#on(left, isNot, contains(this.#path().join(".")));
    if (!this.#takes("matches")) this.#expected("==, !=, in, contains, matches or is empty");
    const pattern = this.#pattern(this.#path().join("."));
    return this.#on(left, isNot, (value) => typeof value === "string" && pattern.test(value));
  }

  /** Builds a predicate for the value at `path`. If the path crosses an array, any element may match. */
  #on(path: readonly string[], isNot: boolean, test: Test): Test {
    if (!isField(this.#sample, path))
      refuse(`the selector ${quoteUntrusted(path.join("."))} is not valid`);
    return (entry) =>
      valuesAt(entry, path).some(
        (value) => (value === undefined ? test === isEmpty : test(value)) !== isNot,
      );
  }

  /** Parses a selector or a value. */
  #path(): string[] {
    const path = [this.#word()];
    for (;;) {
      const isIndex = this.#takes("[");
      if (!isIndex && !this.#takes(".")) return path;
      path.push(this.#word());
      if (isIndex && !this.#takes("]")) this.#expected("]");
    }
  }

  #word(): string {
    const token = this.#tokens[this.#at];
    if (token === undefined || !(token.isQuoted || /\w/.test(token.text)))
      return this.#expected("a selector or a value");
    this.#at++;
    return token.text;
  }

  #pattern(source: string): RegExp {
    try {
      return this.#linearRegExp(source);
    } catch {
      return refuse(
        `${quoteUntrusted(source)} is no regular expression without flags and back references`,
      );
    }
  }

  #takes(word: string): boolean {
    const token = this.#tokens[this.#at];
    const isThere = token?.text === word && !token.isQuoted;
    if (isThere) this.#at++;
    return isThere;
  }

  #expected(what: string): never {
    const token = this.#tokens[this.#at];
    return refuse(
      `${what} is expected ${token === undefined ? "at the end" : `before ${quoteUntrusted(token.text)}`}`,
    );
  }
}

function negated(test: Test): Test {
  return (entry) => !test(entry);
}

function isEmpty(value: unknown): boolean {
  return Object.keys(value ?? {}).length === 0;
}

function contains(wanted: string): Test {
  return (value) =>
    typeof value === "string" || Array.isArray(value)
      ? value.includes(wanted)
      : Object.hasOwn(value ?? {}, wanted);
}

function valuesAt(value: unknown, [field, ...rest]: readonly string[]): unknown[] {
  if (field === undefined || value === undefined) return [value];
  if (Array.isArray(value)) return value.flatMap((one) => valuesAt(one, [field, ...rest]));
  const isThere = typeof value === "object" && value !== null && Object.hasOwn(value, field);
  return valuesAt(isThere ? Reflect.get(value, field) : undefined, rest);
}

function isField(sample: object, path: readonly string[]): boolean {
  const map = path.findIndex((field) => MAPS.test(field));
  return valuesAt(sample, map < 0 ? path : path.slice(0, map + 1))[0] !== undefined;
}

function refuse(description: string): never {
  throw invalidArgument([{ field: "filter", description }]);
}
