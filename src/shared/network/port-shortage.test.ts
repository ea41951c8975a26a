import { expect, test } from "vitest";
import { classifyConnectError, errorText } from "./error-text.ts";

const failed = (syscall: string, code: string, more: object = {}) =>
  Object.assign(new Error(`${syscall} ${code}`), { syscall, code, address: "10.0.0.7", ...more });

const NO_PORT = failed("connect", "EADDRNOTAVAIL");

test.each([
  [NO_PORT, "no-socket"],
  [new AggregateError([failed("connect", "ECONNREFUSED"), NO_PORT]), "no-socket"],
  [new Error("the session failed", { cause: NO_PORT }), "no-socket"],
  [failed("bind", "EADDRINUSE"), "no-socket"],
  [failed("bind", "EADDRINUSE", { port: 15_001 }), "connect-failed"],
  [failed("bind", "EADDRNOTAVAIL"), "connect-failed"],
  [failed("connect", "ECONNREFUSED"), "connect-failed"],
])("the connect error %s is classified as %s", (error, end) => {
  expect(classifyConnectError(error)).toBe(end);
  expect(errorText(error).includes("no free local port")).toBe(end === "no-socket");
});
