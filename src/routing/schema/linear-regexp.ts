import { setFlagsFromString } from "node:v8";

/**
 * Compiles a regular expression that V8 runs without backtracking.
 * @throws SyntaxError if it needs backtracking
 */
export function linearRegExp(source: string): RegExp {
  setFlagsFromString("--enable-experimental-regexp-engine");
  return new RegExp(source, "l");
}
