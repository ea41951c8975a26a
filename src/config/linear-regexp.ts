import { setFlagsFromString } from "node:v8";

/** A regular expression that V8 runs without backtracking. @throws SyntaxError for one that needs it */
export function linearRegExp(source: string): RegExp {
  setFlagsFromString("--enable-experimental-regexp-engine");
  return new RegExp(source, "l");
}
