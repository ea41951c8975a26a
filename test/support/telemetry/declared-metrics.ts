/** Parses metric declarations from the source code, because a running mesh exposes some metrics only in rare states. */
import { globSync, readFileSync } from "node:fs";
import * as ts from "typescript/ast";
import { API } from "typescript/sync";
import { repositoryFile } from "../docs/text-fences.ts";

export interface DeclaredMetric {
  readonly name: string;
  readonly type: string;
  readonly labels: readonly string[];
  readonly help: string;
}

const NAME = /^(weir|nodejs|process)_[a-z_]+$/;

const read = (path: string) => readFileSync(repositoryFile(path), "utf8");

function below(node: ts.Node): ts.Node[] {
  const all = [node];
  node.forEachChild((child) => void all.push(...below(child)));
  return all;
}

/** Finds the declaration of an identifier in the nearest enclosing scope. */
function declarationOf(use: ts.Identifier): ts.Node | undefined {
  for (let scope = use.parent; scope !== undefined; scope = scope.parent) {
    if (!ts.isBlock(scope) && !ts.isSourceFile(scope)) continue;
    const found = scope.statements
      .flatMap((one): readonly (ts.VariableDeclaration | ts.FunctionDeclaration)[] => {
        if (ts.isVariableStatement(one)) return one.declarationList.declarations;
        return ts.isFunctionDeclaration(one) ? [one] : [];
      })
      .find(({ name }) => name?.getText() === use.text);
    if (found !== undefined) return found;
  }
  return undefined;
}

/**
 * Returns the `start` nodes, the declarations in the same file that they use directly or indirectly, and `push` calls
 * on the declared arrays.
 */
function reachedFrom(start: readonly ts.Node[]): Set<ts.Node> {
  const nodes = new Set(start.flatMap(below));
  for (const node of nodes) {
    if (!ts.isIdentifier(node)) continue;
    if (ts.isPropertyAccessExpression(node.parent) && node.parent.name === node) continue;
    const declaration = declarationOf(node);
    if (declaration === undefined) continue;
    const pushes = below(ts.findAncestor(declaration, ts.isBlock) ?? declaration).filter(
      (one) => ts.isCallExpression(one) && one.expression.getText() === `${node.text}.push`,
    );
    for (const one of [declaration, ...pushes].flatMap(below)) nodes.add(one);
  }
  return nodes;
}

function nameOf(node: ts.Node): string | undefined {
  return (node as { readonly name?: ts.Node }).name?.getText();
}

function labelsIn(start: readonly ts.Node[]): string[] {
  const names = [...reachedFrom(start)]
    .filter(ts.isObjectLiteralExpression)
    .filter(({ parent }) => nameOf(parent) === "labels")
    .flatMap(({ properties }) => properties.flatMap((property) => nameOf(property) ?? []));
  return [...new Set(names)].sort();
}

/** Finds the metrics that a node declares, as a call `gauge(name, help, samples)` or as a table row `[name, help]`. */
function metricsAt(node: ts.Node, prefix: string): DeclaredMetric[] {
  const isRow = ts.isArrayLiteralExpression(node);
  if (!isRow && !ts.isCallExpression(node)) return [];
  const [first, second, third] = isRow ? node.elements : node.arguments;
  const name =
    first
      ?.getText()
      .slice(1, -1)
      .replace(/\$\{prefix\}/, prefix) ?? "";
  if (second === undefined || !NAME.test(name)) return [];
  const writer = isRow ? ts.findAncestor(node, ts.isBlock) : node;
  const type = /\b(counter|gauge|histogram)(?:By)?\(/.exec(writer?.getText() ?? "")?.[1];
  const help = [...reachedFrom([second])].find(ts.isStringLiteral)?.text;
  if (writer === undefined || type === undefined || help === undefined) return [];
  // The third argument of `counterBy` names one more label.
  const split = !isRow && third !== undefined && ts.isStringLiteral(third) ? [third.text] : [];
  return [{ name, type, labels: [...labelsIn([writer]), ...split].sort(), help }];
}

/** The metric files that several programs share, keyed by the function that writes their metrics. */
const SHARED: Readonly<Record<string, string>> = {
  writeRouteMetrics: "src/telemetry/core/route-metrics.ts",
  writeConnectionMetrics: "src/telemetry/core/connection-metrics.ts",
};

function metricsIn(compiler: API, path: string, prefix = ""): DeclaredMetric[] {
  const text = read(path);
  if (!text.includes("MetricsBuilder")) return [];
  const shared = [...text.matchAll(/(\w+)\(\s*text,\s*"(\w+)"/g)].flatMap(([, name = "", given]) =>
    SHARED[name] ? metricsIn(compiler, SHARED[name], given) : [],
  );
  using parsed = compiler.createSourceFile(path, text);
  const nodes = below(parsed.sourceFile);
  return [...shared, ...nodes.flatMap((node) => metricsAt(node, prefix))];
}

/** @param folder the source folder of a program */
export function declaredMetrics(folder: string): DeclaredMetric[] {
  const own = globSync(`${folder}/**/*.ts`, {
    cwd: repositoryFile("."),
    exclude: ["**/*.test.ts"],
  });
  using compiler = new API();
  return own
    .flatMap((path) => metricsIn(compiler, path))
    .sort((a, b) => (a.name < b.name ? -1 : 1));
}
