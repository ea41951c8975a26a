import { fileShortage } from "../process/open-files.ts";
import { portShortage } from "./port-shortage.ts";

/** Formats a connection error and its code as one line. */
export function errorText(error: unknown): string {
  const { code, message } = errorParts(error);
  return code === "" ? message : `${message} (${code})`;
}

/** Extracts an error's message and its Node error code. The code is `""` if there is none. */
export function errorParts(error: unknown): { readonly code: string; readonly message: string } {
  if (!(error instanceof Error)) return { code: "", message: String(error) };
  const code = "code" in error && typeof error.code === "string" ? error.code : "";
  // When all addresses of a name fail, the first error is reported.
  const first = error instanceof AggregateError ? error.errors[0] : undefined;
  const message = socketShortage(error, code) ?? (first instanceof Error ? first : error).message;
  return { code, message: message === "" ? error.name : message };
}

/** Classifies a connect error as a local socket shortage or a failure of the peer. */
export function classifyConnectError(error: unknown): "connect-failed" | "no-socket" {
  return socketShortage(error) === undefined ? "connect-failed" : "no-socket";
}

/** Describes a local shortage of file descriptors or ports that caused a connect error; `undefined` for other errors. */
export function socketShortage(error: unknown, code = errorParts(error).code): string | undefined {
  return fileShortage(code) ?? portShortage(error);
}
