import type { CliContext } from "./context.ts";

/** Lets programs detect incompatible output: within a version, fields are added, but never changed or removed. */
const API_VERSION = "weir/v1";

export const NO_SERVICES = "no services; register one with: weir register orders 127.0.0.1:8081";

export function printJson(context: CliContext, fields: object): void {
  const document = { apiVersion: API_VERSION, ...fields };
  context.terminal.out(`${JSON.stringify(document, undefined, 2)}\n`);
}

export function printJsonLine(context: CliContext, fields: object): void {
  context.terminal.out(`${JSON.stringify({ apiVersion: API_VERSION, ...fields })}\n`);
}
