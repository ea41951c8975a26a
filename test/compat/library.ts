import { join } from "node:path";
import ts from "typescript";
import { REPOSITORY_ROOT } from "./snapshot.ts";

/** Whether programs pass a value to the library (`in`) or receive it from the library (`out`). */
type Direction = "in" | "out";

/** Matches undocumented members that only the library's own classes use. */
const INTERNAL = /\(\)<0>\.(open|load|local|changed)$/;

/**
 * Describes the library's exports, one fact per line, so that a compatible change (a new option, a wider parameter, a
 * new result member) only adds lines.
 */
export function describeLibraryApi(): string[] {
  const entry = join(REPOSITORY_ROOT, "src/apps/library/main.ts");
  const { config } = ts.readConfigFile(join(REPOSITORY_ROOT, "tsconfig.json"), ts.sys.readFile);
  const { options } = ts.convertCompilerOptionsFromJson(config.compilerOptions, REPOSITORY_ROOT);
  const program = ts.createProgram([entry], {
    ...options,
    typeRoots: [join(REPOSITORY_ROOT, "node_modules/@types")],
  });
  const checker = program.getTypeChecker();
  const source = program.getSourceFile(entry);
  const module = source && checker.getSymbolAtLocation(source);
  if (module === undefined) throw new Error(`${entry} is not a module`);
  const exports = checker.getExportsOfModule(module).map((exported) => {
    const symbol =
      exported.flags & ts.SymbolFlags.Alias ? checker.getAliasedSymbol(exported) : exported;
    const isTypeOnly = exported.declarations?.some(ts.isTypeOnlyExportDeclaration) === true;
    const isValue = !isTypeOnly && (symbol.flags & ts.SymbolFlags.Value) !== 0;
    const type =
      symbol.flags & ts.SymbolFlags.Type ? checker.getDeclaredTypeOfSymbol(symbol) : undefined;
    return {
      name: exported.name,
      type,
      value: isValue ? checker.getTypeOfSymbol(symbol) : undefined,
    };
  });
  const walker = new TypeWalker(checker);
  for (const { name, type, value } of exports) {
    if (value !== undefined) walker.walk(value, name, "out");
    // Record only the name of an exported type. Its members are recorded with the functions that use the type.
    if (type !== undefined) walker.lines.push(`type ${name}`);
  }
  return walker.lines;
}

function isOwn(symbol: ts.Symbol | undefined): boolean {
  const file = symbol?.declarations?.[0]?.getSourceFile().fileName;
  return file?.startsWith(join(REPOSITORY_ROOT, "src")) === true;
}

class TypeWalker {
  readonly lines: string[] = [];
  readonly #checker: ts.TypeChecker;
  /** The types on the path from the export to the current type. Prevents infinite recursion. */
  readonly #open = new Set<ts.Type>();

  constructor(checker: ts.TypeChecker) {
    this.#checker = checker;
  }

  walk(type: ts.Type, path: string, direction: Direction): void {
    if (INTERNAL.test(path)) return;
    this.lines.push(path);
    const members = type.isUnion() ? type.types : [type];
    const isOptional = members.some(
      ({ flags }) => flags & (ts.TypeFlags.Undefined | ts.TypeFlags.Null),
    );
    if (direction === "in" && isOptional) this.lines.push(`${path}: optional`);
    if (direction === "out" && !isOptional) this.lines.push(`${path}: always`);
    for (const member of members.flatMap((one) =>
      one.isTypeParameter() ? (one.getDefault() ?? []) : one,
    )) {
      if (member.flags & ts.TypeFlags.Undefined || this.#open.has(member)) continue;
      this.#open.add(member);
      this.#member(member, path, direction);
      this.#open.delete(member);
    }
  }

  #member(type: ts.Type, path: string, direction: Direction): void {
    const checker = this.#checker;
    // Record a branded string as a plain string.
    const primitive = type.isIntersection()
      ? type.types.find(({ flags }) => !(flags & ts.TypeFlags.Object))
      : type;
    if (primitive !== undefined && !(primitive.flags & ts.TypeFlags.Object)) {
      this.lines.push(`${path}: ${checker.typeToString(primitive)}`);
      return;
    }
    const symbol = type.getSymbol();
    const isFunction = type.getCallSignatures().length > 0;
    const isNamed = symbol !== undefined && !symbol.name.startsWith("__") && !isFunction;
    // Skip class inputs, because programs only pass back instances that the library created.
    if (direction === "in" && type.isClass()) return;
    if (checker.isTupleType(type) || (isNamed && !isOwn(symbol))) {
      this.#foreign(type, path, direction);
      return;
    }
    this.#signatures(type, path, direction);
    this.#properties(type, path, direction);
    for (const { type: value } of checker.getIndexInfosOfType(type))
      this.walk(value, `${path}[key]`, direction);
    const target = (type as ts.TypeReference).target ?? type;
    for (const base of target.isClassOrInterface() ? checker.getBaseTypes(target) : []) {
      if (!isOwn(base.getSymbol())) this.#foreign(base, `${path} extends`, direction);
    }
  }

  /** Records a built-in or third-party type by its name and type arguments, without its members. */
  #foreign(type: ts.Type, path: string, direction: Direction): void {
    const name = type.getSymbol()?.name.replace("ReadonlyArray", "Array") ?? "tuple";
    this.lines.push(`${path}: ${name}`);
    const reference = type as ts.TypeReference;
    if (!(reference.objectFlags & ts.ObjectFlags.Reference)) return;
    const all = this.#checker
      .getTypeArguments(reference)
      .slice(0, reference.target.typeParameters?.length ?? 0);
    for (const [i, argument] of all.entries()) this.walk(argument, `${path}<${i}>`, direction);
  }

  #signatures(type: ts.Type, path: string, direction: Direction): void {
    const opposite = direction === "in" ? "out" : "in";
    for (const signature of [...type.getCallSignatures(), ...type.getConstructSignatures()]) {
      const parameters = signature.getParameters();
      const isNeeded = ({ valueDeclaration: at }: ts.Symbol) =>
        at !== undefined && ts.isParameter(at) && !this.#checker.isOptionalParameter(at);
      if (direction === "out")
        this.lines.push(`${path}: needs ${parameters.filter(isNeeded).length} arguments`);
      for (const [i, parameter] of parameters.entries()) {
        this.walk(this.#checker.getTypeOfSymbol(parameter), `${path}(${i})`, opposite);
      }
      this.walk(signature.getReturnType(), `${path}()`, direction);
    }
  }

  #properties(type: ts.Type, path: string, direction: Direction): void {
    const own = type.getProperties().filter((one) => isOwn(one) && !one.name.startsWith("#"));
    if (direction === "in" && own.length > 0) {
      // List all required options on one line, so that adding one shows as a breaking change.
      const needed = own
        .filter(({ flags }) => !(flags & ts.SymbolFlags.Optional))
        .map(({ name }) => name);
      this.lines.push(`${path}: needs ${needed.sort().join(", ") || "nothing"}`);
    }
    for (const property of own) {
      const name = property.name.replace(/^__@(\w+)@\d+$/, "[Symbol.$1]");
      this.walk(this.#checker.getTypeOfSymbol(property), `${path}.${name}`, direction);
    }
  }
}
