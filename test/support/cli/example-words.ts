import { joinTokenText } from "../../../src/identity/core/token-text.ts";

const PIN = "p".repeat(43);
const TOKEN_ID = "0123456789";

/** The shell variables that examples may use. */
const VARIABLES: Record<string, string> = {
  PIN,
  TOKEN_ID,
  TOKEN: joinTokenText({
    id: TOKEN_ID,
    secret: "s".repeat(32),
    pin: PIN,
    addresses: ["127.0.0.1:7400"],
  }),
  IMAGE: "weir:latest",
};

const JOIN_VARIABLE = /^WEIR_JOIN=\$TOKEN /;

/** Returns the variables that a line sets for its command. */
export function variablesOf(line: string): Record<string, string> {
  return JOIN_VARIABLE.test(line) ? { WEIR_JOIN: VARIABLES["TOKEN"] ?? "" } : {};
}

/** Splits a line as a shell does, without its variables and a trailing output redirection. */
export function wordsOf(line: string): string[] {
  const words =
    line
      .replace(JOIN_VARIABLE, "")
      .replace(/ > \S+$/, "")
      .match(/'[^']*'|\S+/g) ?? [];
  return words.map((word) => {
    const value = /^'(.*)'$/.exec(word)?.[1] ?? VARIABLES[/^"\$(\w+)"$/.exec(word)?.[1] ?? ""];
    if (value === undefined && /[^\w./:=,-]/.test(word))
      throw new Error(`unsupported shell syntax: ${word}`);
    return value ?? word;
  });
}
