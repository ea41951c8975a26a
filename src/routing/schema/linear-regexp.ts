import { setFlagsFromString } from "node:v8";

/** Compiles for V8's engine without backtracking. @throws SyntaxError if the expression needs backtracking */
export function linearRegExp(source: string): RegExp {
  setFlagsFromString("--enable-experimental-regexp-engine");
  return new RegExp(source, "l");
}
