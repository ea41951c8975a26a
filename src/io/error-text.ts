import { fileShortage } from "./open-files.ts";
import { portShortage } from "./port-shortage.ts";

/** One line for a connection's error, with its code. */
export function errorText(error: unknown): string {
  const { code, message } = errorParts(error);
  return code === "" ? message : `${message} (${code})`;
}

/** @returns `code` as Node and its libraries set it; `""` without one. */
export function errorParts(error: unknown): { readonly code: string; readonly message: string } {
  if (!(error instanceof Error)) return { code: "", message: String(error) };
  const code = "code" in error && typeof error.code === "string" ? error.code : "";
  // When all addresses of a name fail, the first error is reported.
  const first = error instanceof AggregateError ? error.errors[0] : undefined;
  const message = socketShortage(error, code) ?? (first instanceof Error ? first : error).message;
  return { code, message: message === "" ? error.name : message };
}

/** How an attempt ends whose connect has failed. */
export function connectEnd(error: unknown): "connect-failed" | "no-socket" {
  return socketShortage(error) === undefined ? "connect-failed" : "no-socket";
}

/** @returns the cause, if this process or its machine lacks what a new connection needs. The peer is then not at fault. */
export function socketShortage(error: unknown, code = errorParts(error).code): string | undefined {
  return fileShortage(code) ?? portShortage(error);
}
