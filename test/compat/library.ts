import { join } from "node:path";
import { isParameterDeclaration, isTypeOnlyExportDeclaration, type Node } from "typescript/ast";
import * as ts from "typescript/sync";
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
  using compiler = new ts.API({ cwd: REPOSITORY_ROOT });
  const { options } = compiler.parseConfigFile(join(REPOSITORY_ROOT, "tsconfig.json"));
  const program = compiler.createProgram([entry], options);
  const { checker } = program.getProject();
  const source = program.getSourceFile(entry);
  const module = source && checker.getSymbolAtLocation(source);
  if (module === undefined) throw new Error(`${entry} is not a module`);
  const exports = checker.getExportsOfModule(module).map((exported) => {
    const symbol =
      exported.flags & ts.SymbolFlags.Alias ? checker.getAliasedSymbol(exported) : exported;
    const isTypeOnly = declarationsOf(exported).some(isTypeOnlyExportDeclaration);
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

function declarationsOf(symbol: ts.Symbol): Node[] {
  return symbol.declarations.flatMap((handle) => handle.resolve() ?? []);
}

function isOwn(symbol: ts.Symbol | undefined): boolean {
  const file = symbol?.declarations[0]?.resolve()?.getSourceFile().fileName;
  return file?.startsWith(join(REPOSITORY_ROOT, "src")) === true;
}

class TypeWalker {
  readonly lines: string[] = [];
  readonly #checker: ts.Checker;
  /** The types on the path from the export to the current type. Prevents infinite recursion. */
  readonly #open = new Set<ts.Type>();

  constructor(checker: ts.Checker) {
    this.#checker = checker;
  }

  walk(type: ts.Type, path: string, direction: Direction): void {
    if (INTERNAL.test(path)) return;
    this.lines.push(path);
    const members = type.isUnionType() ? type.getTypes() : [type];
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
    const primitive = type.isIntersectionType()
      ? type.getTypes().find(({ flags }) => !(flags & ts.TypeFlags.Object))
      : type;
    if (primitive !== undefined && !(primitive.flags & ts.TypeFlags.Object)) {
      this.lines.push(`${path}: ${checker.typeToString(primitive)}`);
      return;
    }
    const symbol = type.getSymbol();
    const isFunction = type.getCallSignatures().length > 0;
    const isNamed = symbol !== undefined && !symbol.name.startsWith("__") && !isFunction;
    // Skip class inputs, because programs only pass back instances that the library created.
    if (direction === "in" && type.isObjectType() && type.objectFlags & ts.ObjectFlags.Class)
      return;
    if (checker.isTupleType(type) || (isNamed && !isOwn(symbol))) {
      this.#foreign(type, path, direction);
      return;
    }
    this.#signatures(type, path, direction);
    this.#properties(type, path, direction);
    for (const { valueType } of checker.getIndexInfosOfType(type))
      this.walk(valueType, `${path}[key]`, direction);
    const target = type.isTypeReference() ? type.getTarget() : type;
    for (const base of target.isClassOrInterface() ? checker.getBaseTypes(target) : []) {
      if (!isOwn(base.getSymbol())) this.#foreign(base, `${path} extends`, direction);
    }
  }

  /** Records a built-in or third-party type by its name and type arguments, without its members. */
  #foreign(type: ts.Type, path: string, direction: Direction): void {
    const name = type.getSymbol()?.name.replace("ReadonlyArray", "Array") ?? "tuple";
    this.lines.push(`${path}: ${name}`);
    if (!type.isTypeReference()) return;
    // The compiler may append the type of `this` to the arguments.
    const count = type.isTupleType()
      ? type.getTarget().elementFlags.length
      : type.getTarget().getTypeParameters().length;
    const all = this.#checker.getTypeArguments(type).slice(0, count);
    for (const [i, argument] of all.entries()) this.walk(argument, `${path}<${i}>`, direction);
  }

  #signatures(type: ts.Type, path: string, direction: Direction): void {
    const opposite = direction === "in" ? "out" : "in";
    for (const signature of [...type.getCallSignatures(), ...type.getConstructSignatures()]) {
      const parameters = signature.getParameters();
      const isNeeded = ({ valueDeclaration }: ts.Symbol) => {
        const at = valueDeclaration?.resolve();
        return (
          at !== undefined && isParameterDeclaration(at) && !this.#checker.isOptionalParameter(at)
        );
      };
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
